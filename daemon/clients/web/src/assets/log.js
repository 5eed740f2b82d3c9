// A log: followed, searched and downloaded.

import { all, one, save } from "./elements.js";
import { Refusal, ask, reason } from "./requests.js";

/** Lines that are kept. */
const MAX_LINES = 2000;
/** Characters of a line that are kept. */
const MAX_LINE = 20_000;
/** Escape sequences for terminals. */
const COLOURS = /\u001b\[[0-9;]*[A-Za-z]/g;
/** The time, the details of a service's line, and the text. */
const LINE = /^(\d{4}-\S+Z) (?:(\S*com\.docker\.swarm\.\S+) )?(.*)$/s;
const TIME = new Intl.DateTimeFormat([], { month: "short", day: "2-digit", hour: "2-digit", minute: "2-digit", second: "2-digit", hourCycle: "h23" });

/**
 * @param {string} line
 * @param {Record<string, string>} boards The names of boards by their node's ID.
 */
function render(line, boards) {
    const [, time = "", details = "", text = line] = LINE.exec(line) ?? [];
    const board = boards[/node\.id=(\w+)/.exec(details)?.[1] ?? ""];
    const at = Date.parse(time);
    const head = [Number.isNaN(at) ? "" : TIME.format(at), board].filter(Boolean).join(" ");
    const element = document.createElement("div");
    element.dataset.time = time;
    element.append(Object.assign(document.createElement("span"), { className: "quiet", textContent: head && `${head} ` }));
    element.append(text.slice(0, MAX_LINE).replace(COLOURS, ""));
    return element;
}

/**
 * Puts a line in the place of its time: the lines of a service's tasks arrive task by task. Times of one length sort as text.
 * @param {HTMLElement} log
 * @param {HTMLElement} line
 */
function insert(log, line) {
    const time = line.dataset.time ?? "";
    let before = log.lastElementChild;
    while (time && before && (before.getAttribute("data-time") ?? "") > time) before = before.previousElementSibling;
    return log.insertBefore(line, before ? before.nextSibling : log.firstChild);
}

/**
 * Follows the log of an element with `data-log`.
 * @param {HTMLElement} element
 * @param {AbortSignal} ended
 */
export async function followLog(element, ended) {
    const [log, search] = [one(element, "pre", HTMLElement), one(element, "input", HTMLInputElement)];
    const { log: path = "", name = "", boards = "{}" } = element.dataset;
    const filter = (/** @type {HTMLElement} */ line) => (line.hidden = !line.textContent.toLowerCase().includes(search.value.toLowerCase()));
    const names = JSON.parse(boards);
    search.oninput = () => all(log, "div").forEach(filter);
    one(element, "button", HTMLElement).onclick = () => download(path, name, log);
    while (!ended.aborted) {
        try {
            const answer = await ask(path, { signal: ended });
            if (!answer.ok || !answer.body) throw new Refusal(await answer.text());
            const pieces = answer.body.pipeThrough(new TextDecoderStream()).getReader();
            log.replaceChildren();
            let rest = "";
            for (let piece = await pieces.read(); !piece.done; piece = await pieces.read()) {
                const isAtEnd = log.scrollTop + log.clientHeight >= log.scrollHeight - 8;
                const lines = (rest + piece.value).split("\n");
                rest = (lines.pop() ?? "").slice(0, MAX_LINE);
                for (const line of lines) filter(insert(log, render(line, names)));
                while (log.childElementCount > MAX_LINES) log.firstChild?.remove();
                if (isAtEnd) log.scrollTop = log.scrollHeight;
            }
        } catch (error) {
            // A log that was cut off is read again.
            if (error instanceof Refusal && log.textContent !== error.message) log.textContent = error.message;
        }
        await new Promise((done) => setTimeout(done, 2000));
    }
}

/**
 * @param {string} path
 * @param {string} name
 * @param {HTMLElement} log Gets the error, if there is one.
 */
async function download(path, name, log) {
    try {
        const answer = await ask(`${path}?download`);
        if (!answer.ok) throw new Refusal(await answer.text());
        const time = (/** @type {string} */ line) => line.slice(0, line.indexOf(" "));
        const lines = (await answer.text()).trimEnd().split("\n");
        lines.sort((one, other) => Number(time(one) > time(other)) - Number(time(one) < time(other)));
        save(`${name}.log`, new Blob([`${lines.join("\n")}\n`]));
    } catch (error) {
        log.append(render(`The download failed: ${reason(error)}`, {}));
    }
}
