// A terminal for shells, editors and programs such as `top`: as much of a VT100 as they use. xterm.js would be larger than all of this
// page, and wants a policy that lets styles in.

import { closest, one } from "./elements.js";
import { ask } from "./requests.js";

/** @typedef {[letter: string, style: string][]} Line */
/** @typedef {{ key: string, ctrlKey?: boolean, altKey?: boolean, metaKey?: boolean, shiftKey?: boolean }} Key */

/** The longest text that is sent at once. */
const PIECE = 4000;
/** Lines that are kept above the screen. */
const HISTORY = 500;
/** A whole sequence: with parameters, a title, a character set, or one letter. */
const SEQUENCE = /\x1b(?:\[([?>=!]?)([\d;:]*)[ -/]*([@-~])|\][^\x07\x1b]*(?:\x07|\x1b\\)|[()*+#%].|([=>78DEMcHNOZ\\]))/y;
/** @type {Record<string, string>} What keys send. */
const KEYS = {
    Enter: "\r",
    Backspace: "\x7f",
    Tab: "\t",
    Escape: "\x1b",
    Delete: "\x1b[3~",
    PageUp: "\x1b[5~",
    PageDown: "\x1b[6~",
};
/** @type {Record<string, string>} Keys whose beginning programs choose. */
const CURSOR_KEYS = { ArrowUp: "A", ArrowDown: "B", ArrowRight: "C", ArrowLeft: "D", Home: "H", End: "F" };

/** @type {WeakMap<Element, string>} The text and styles that each row shows. */
const drawn = new WeakMap();

/** A terminal in an element, which gets a line for each row. */
class Terminal {
    rest = "";
    style = "";
    row = 0;
    column = 0;
    top = 0;
    bottom = 0;
    application = false;
    cursor = true;
    /** @type {[number, number]} */
    saved = [0, 0];
    /** @type {Line[]} */
    lines = [];
    /** @type {{ lines: Line[], at: [number, number] } | null} The shell's screen, while a program has its own. */
    other = null;

    /**
     * @param {HTMLElement} element
     * @param {number} rows
     * @param {number} columns
     * @param {(text: string) => unknown} reply Takes what the terminal answers by itself.
     */
    constructor(element, rows, columns, reply) {
        this.element = element;
        this.rows = rows;
        this.columns = columns;
        this.reply = reply;
        this.reset();
    }

    reset() {
        this.style = "";
        this.row = this.column = 0;
        this.saved = [0, 0];
        this.other = null;
        this.application = false;
        this.cursor = true;
        [this.top, this.bottom] = [0, this.rows - 1];
        this.lines = Array.from({ length: this.rows }, () => []);
        this.element.replaceChildren(...this.lines.map(() => document.createElement("div")));
        this.draw();
    }

    /** What a key sends; nothing for one that types or does something else. */
    key(/** @type {Key} */ event) {
        if (event.altKey || event.metaKey) return null;
        if (event.ctrlKey) {
            // The browser pastes. It has no other way, as the field for that is not seen.
            if (event.key.toLowerCase() === "v") return null;
            const code = event.key.toUpperCase().charCodeAt(0);
            return event.key.length === 1 && code >= 64 && code < 96 ? String.fromCharCode(code - 64) : null;
        }
        if (event.key === "Tab" && event.shiftKey) return null;
        const cursor = CURSOR_KEYS[event.key];
        return cursor ? `\x1b${this.application ? "O" : "["}${cursor}` : (KEYS[event.key] ?? null);
    }

    write(/** @type {string} */ text) {
        const { scrollTop, clientHeight, scrollHeight } = this.element;
        const atEnd = scrollTop + clientHeight >= scrollHeight - 24;
        const all = this.rest + text;
        this.rest = "";
        let at = 0;
        while (at < all.length) {
            if (all[at] === "\x1b") {
                SEQUENCE.lastIndex = at;
                const found = SEQUENCE.exec(all);
                if (found) {
                    this.obey(found);
                    at += found[0].length;
                    continue;
                }
                // The rest of it comes soon.
                if (all.length - at < 256) {
                    this.rest = all.slice(at);
                    break;
                }
            }
            const letter = String.fromCodePoint(all.codePointAt(at) ?? 0);
            at += letter.length;
            this.put(letter);
        }
        this.draw();
        if (atEnd) this.element.scrollTop = this.element.scrollHeight;
    }

    put(/** @type {string} */ letter) {
        if (letter === "\r") this.column = 0;
        else if (letter === "\n") this.feed();
        else if (letter === "\b") this.column = Math.max(Math.min(this.column, this.columns) - 1, 0);
        else if (letter === "\t") this.column = Math.min((this.column | 7) + 1, this.columns - 1);
        else if (letter >= " " && letter !== "\x7f") {
            if (this.column >= this.columns) {
                this.column = 0;
                this.feed();
            }
            this.lines[this.row][this.column] = [letter, this.style];
            this.column += 1;
        }
    }

    feed() {
        if (this.row === this.bottom) this.scroll(1);
        else this.row = Math.min(this.row + 1, this.rows - 1);
    }

    /** Moves the lines between the margins up, or down. */
    scroll(/** @type {number} */ count, top = this.top) {
        for (let number = 0; number < Math.min(Math.abs(count), this.rows); number += 1) {
            if (count < 0) {
                this.lines.splice(this.bottom, 1);
                this.lines.splice(top, 0, []);
                continue;
            }
            const [line] = this.lines.splice(top, 1);
            this.lines.splice(this.bottom, 0, []);
            if (top === 0 && !this.other) this.keep(line);
        }
    }

    keep(/** @type {Line} */ line) {
        const old = document.createElement("div");
        render(old, line);
        this.element.insertBefore(old, this.element.children[this.element.children.length - this.rows]);
        if (this.element.children.length > this.rows + HISTORY) this.element.firstChild?.remove();
    }

    obey(/** @type {string[]} */ [, mark, parameters, final, letter]) {
        if (letter) return this.obeyLetter(letter);
        if (!final) return undefined;
        const numbers = parameters.split(/[;:]/).map(Number);
        const count = numbers[0] || 1;
        const line = this.lines[this.row];
        const move = (/** @type {number} */ row, /** @type {number} */ column) => {
            this.row = Math.min(Math.max(row, 0), this.rows - 1);
            this.column = Math.min(Math.max(column, 0), this.columns - 1);
        };
        const column = Math.min(this.column, this.columns - 1);
        /** @type {Record<string, () => unknown>} */
        const actions = {
            A: () => move(this.row - count, column),
            B: () => move(this.row + count, column),
            C: () => move(this.row, column + count),
            D: () => move(this.row, column - count),
            E: () => move(this.row + count, 0),
            F: () => move(this.row - count, 0),
            G: () => move(this.row, count - 1),
            d: () => move(count - 1, column),
            H: () => move(count - 1, (numbers[1] || 1) - 1),
            J: () => this.erase(numbers[0]),
            K: () => this.eraseLine(numbers[0]),
            L: () => this.scroll(-count, this.row),
            M: () => this.scroll(count, this.row),
            P: () => line.splice(column, count),
            "@": () => this.insert(line, column, count),
            X: () => this.fill(line, column, column + count),
            S: () => this.scroll(count),
            T: () => this.scroll(-count),
            m: () => numbers.forEach((number) => this.paint(number)),
            r: () => {
                [this.top, this.bottom] = [count - 1, Math.min(numbers[1] || this.rows, this.rows) - 1];
                move(0, 0);
            },
            s: () => (this.saved = [this.row, column]),
            u: () => move(...this.saved),
            n: () => numbers[0] === 6 && this.reply(`\x1b[${this.row + 1};${column + 1}R`),
            c: () => this.reply("\x1b[?1;2c"),
            h: () => mark === "?" && numbers.forEach((number) => this.mode(number, true)),
            l: () => mark === "?" && numbers.forEach((number) => this.mode(number, false)),
        };
        actions.f = actions.H;
        // Others with a mark are private, and ask for what this terminal lacks.
        if (!mark || "hl".includes(final)) actions[final]?.();
        return undefined;
    }

    obeyLetter(/** @type {string} */ letter) {
        if (letter === "7") this.saved = [this.row, this.column];
        else if (letter === "8") [this.row, this.column] = this.saved;
        else if (letter === "D") this.feed();
        else if (letter === "E") ["\r", "\n"].forEach((control) => this.put(control));
        else if (letter === "M" && this.row === this.top) this.scroll(-1);
        else if (letter === "M") this.row = Math.max(this.row - 1, 0);
        else if (letter === "c") this.reset();
    }

    mode(/** @type {number} */ number, /** @type {boolean} */ on) {
        if (number === 1) this.application = on;
        else if (number === 25) this.cursor = on;
        else if ([47, 1047, 1049].includes(number) && on !== Boolean(this.other)) {
            // Editors have a screen of their own, and give the shell's back.
            const kept = this.other;
            this.other = on ? { lines: this.lines, at: [this.row, this.column] } : null;
            this.lines = kept?.lines ?? Array.from({ length: this.rows }, () => []);
            if (kept) [this.row, this.column] = kept.at;
        }
    }

    erase(/** @type {number} */ part) {
        this.lines.forEach((line, row) => {
            const whole = part >= 2 || (part === 1 ? row < this.row : row > this.row);
            if (whole) line.length = 0;
        });
        this.eraseLine(part);
    }

    eraseLine(/** @type {number} */ part) {
        const line = this.lines[this.row];
        if (part === 1) this.fill(line, 0, this.column + 1);
        else line.length = part === 2 ? 0 : Math.min(line.length, this.column);
    }

    fill(/** @type {Line} */ line, /** @type {number} */ from, /** @type {number} */ to) {
        for (let at = from; at < Math.min(to, this.columns); at += 1) line[at] = [" ", this.style];
    }

    insert(/** @type {Line} */ line, /** @type {number} */ column, /** @type {number} */ count) {
        /** @type {Line} */
        const blanks = Array.from({ length: Math.min(count, this.columns) }, () => [" ", this.style]);
        while (line.length < column) line.push([" ", ""]);
        line.splice(column, 0, ...blanks);
        line.length = Math.min(line.length, this.columns);
    }

    /** Keeps a style as the names of its classes: `bold`, `inverse`, and a colour from `c0` to `c7`. */
    paint(/** @type {number} */ number) {
        const styles = new Set(this.style.split(" ").filter(Boolean));
        const drop = (/** @type {string[]} */ ...names) => names.forEach((name) => styles.delete(name));
        const colours = Array.from({ length: 8 }, (_, colour) => `c${colour}`);
        if (!number) styles.clear();
        else if (number === 1) styles.add("bold");
        else if (number === 7) styles.add("inverse");
        else if (number === 22) drop("bold");
        else if (number === 27) drop("inverse");
        else if ((number >= 30 && number < 40) || (number >= 90 && number < 98)) {
            drop(...colours);
            if (number % 10 < 8) styles.add(`c${number % 10}`);
        }
        this.style = [...styles].join(" ");
    }

    draw() {
        const first = this.element.children.length - this.rows;
        this.lines.forEach((line, row) => {
            const cursor = this.cursor && row === this.row ? Math.min(this.column, this.columns - 1) : -1;
            render(this.element.children[first + row], line, cursor);
        });
    }
}

/** Writes a line into its element, if it has changed: screen readers read out what is set. */
function render(/** @type {Element} */ element, /** @type {Line} */ line, cursor = -1) {
    /** @type {{ text: string, style: string }[]} */
    const parts = [];
    for (let at = 0; at < Math.max(line.length, cursor + 1); at += 1) {
        const [letter, style] = line[at] ?? [" ", ""];
        const shown = at === cursor ? `${style} cursor` : style;
        const last = parts.at(-1);
        if (last?.style === shown) last.text += letter;
        else parts.push({ text: letter, style: shown });
    }
    const known = JSON.stringify(parts);
    if (drawn.get(element) === known) return;
    drawn.set(element, known);
    element.replaceChildren(
        ...parts.map(({ text, style }) => {
            const part = document.createElement("span");
            part.className = style;
            part.textContent = text;
            return part;
        }),
    );
}

/**
 * Opens the shell of an element with `data-shell`.
 * @param {HTMLElement} element
 * @param {AbortSignal} closed
 */
export async function shell(element, closed) {
    const screen = one(element, "pre", HTMLElement);
    const keys = one(element, "textarea", HTMLTextAreaElement);
    const columns = Math.max(Math.min(Math.floor((screen.clientWidth - 24) / 7.9), 160), 30);
    const rows = 24;
    let waiting = "";
    let sending = false;
    let id = "";
    // One request after the other, so that keys stay in their order.
    const send = async (/** @type {string} */ text) => {
        waiting += text;
        if (sending || !id) return;
        sending = true;
        while (waiting) {
            const body = waiting.slice(0, PIECE);
            waiting = waiting.slice(PIECE);
            await ask(`/shell/input/${id}`, { method: "POST", body }).catch(() => null);
        }
        sending = false;
    };
    const terminal = new Terminal(screen, rows, columns, send);
    keys.addEventListener("keydown", (event) => {
        const text = event.isComposing ? null : terminal.key(event);
        if (text === null) return;
        event.preventDefault();
        send(text);
    });
    const typed = (/** @type {Event | null} */ event) => {
        if (event instanceof InputEvent && event.isComposing) return;
        send(keys.value.replaceAll("\n", "\r"));
        keys.value = "";
    };
    keys.addEventListener("input", typed);
    keys.addEventListener("compositionend", typed);
    // Somebody may have begun before this script was here.
    typed(null);
    screen.addEventListener("click", () => getSelection()?.isCollapsed && keys.focus());
    // The phone's own keyboard stays.
    element.addEventListener("mousedown", (event) => closest(event, "[data-key]") && event.preventDefault());
    element.addEventListener("click", (event) => {
        const { key, ctrl } = closest(event, "[data-key]")?.dataset ?? {};
        if (key) send(terminal.key({ key, ctrlKey: ctrl !== undefined }) ?? "");
    });
    keys.focus();
    const body = new URLSearchParams({ rows: `${rows}`, columns: `${columns}` });
    try {
        const answer = await ask(element.dataset.shell ?? "", { method: "POST", body, signal: closed });
        if (!answer.ok || !answer.body) return terminal.write((await answer.text()).replaceAll("\n", "\r\n"));
        id = answer.headers.get("Shell") ?? "";
        // What was typed until now.
        send("");
        const output = answer.body.pipeThrough(new TextDecoderStream()).getReader();
        for (let part = await output.read(); !part.done; part = await output.read()) terminal.write(part.value);
        terminal.write("\r\nThe shell has ended.\r\n");
    } catch {
        terminal.write("\r\nThe connection to the board was lost. Open another shell.\r\n");
    }
    id = "";
    return undefined;
}
