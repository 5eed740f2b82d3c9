// The panel: one thing in detail, in front of the overview.

import { morph } from "/morph.js";
import { Refusal, ask, limit, reason, retry } from "/requests.js";

/** What stays as it is while it is open: a form that somebody fills in, and a shell. */
const LASTING = ".fields, [data-shell]";
/** The field of a form that is filled in first, or that takes what is typed in a shell. */
const FIRST = ".fields :is(select, input:not([type=hidden], [type=file])), .shell textarea";
/** Between two looks at something that changes all the time, in milliseconds. */
const LOOK = 2000;
/** For a panel to come before its place is shown, in milliseconds. */
const SOON = 300;
/** For news to be read, in milliseconds. */
const SEEN = 20_000;
/** Characters of a log that are kept. */
const LONGEST_LOG = 200_000;
/** What programs write for terminals only. */
const COLOURS = /\u001b\[[0-9;]*[A-Za-z]/g;

export const panel = document.querySelector("#panel");
export const sheet = document.querySelector("#sheet");
/** News in the panel. */
export const said = document.querySelector("#said");
/** News on the overview. */
const begun = document.querySelector("#begun");

/** What the panel shows. It stays when the panel closes, until something else is opened. */
export let shown = null;
/** What it is to show as soon as the board has answered. */
let coming = null;
/** True while a form that somebody fills in waits for the next sign-in. */
let unfinished = false;
/** The end of the news on the overview. */
let fading = 0;
/** Where the last press began. */
let pressed = null;

/** Something that was opened. Its requests, its log and its shell end with it. */
class View {
    constructor(path) {
        this.path = path;
        this.ending = new AbortController();
        /** The next look at it, if it changes all the time. */
        this.next = 0;
        /** What is told once it is gone, if it was removed or replaced here: a text, and whether that is good news. */
        this.parting = null;
        /** True once the panel was in sight for it. */
        this.isSeen = panel.open;
    }

    /** Asks the board for it. Without an answer the status is 0. */
    async look() {
        const request = new AbortController();
        // Older phones have no AbortSignal.any.
        this.ending.signal.addEventListener("abort", () => request.abort(), { signal: request.signal });
        const answer = await ask(this.path, { signal: limit(request) }).catch(() => null);
        const text = await answer?.text().catch(() => null);
        if (!text) return { status: 0, text: reason() };
        if (answer.ok) retry();
        return { status: answer.status, text };
    }

    /** Looks again soon, if it changes all the time. */
    lookAgain() {
        clearTimeout(this.next);
        if (sheet.querySelector("[data-live]")) this.next = setTimeout(refresh, LOOK);
    }

    reveal() {
        this.isSeen = true;
        if (!panel.open) panel.showModal();
    }

    end() {
        clearTimeout(this.next);
        this.ending.abort();
    }
}

/** Shows one thing in detail. */
export async function open(path) {
    const view = new View(path);
    coming?.end();
    coming = view;
    if (!panel.open) clear();
    said.hidden = begun.hidden = true;
    sheet.setAttribute("aria-busy", "true");
    const early = setTimeout(() => view === coming && view.reveal(), SOON);
    const { status, text } = await view.look();
    clearTimeout(early);
    // Somebody has closed the panel, or chosen something else.
    if (view !== coming) return;
    coming = null;
    sheet.removeAttribute("aria-busy");
    if (status === 200) return begin(view, text);
    // What was there before stays, unless that is gone too.
    if (shown && status !== 404 && status !== 401) refresh();
    else {
        panel.close();
        history.replaceState(null, "");
    }
    if (status !== 401) tell(text, false);
}

/** Puts something into the panel, and begins what goes on for as long as it is open. */
function begin(view, markup) {
    clear();
    shown = view;
    sheet.innerHTML = markup;
    // The browser knows where it is.
    const zone = sheet.querySelector("[name=TZ][data-usual]");
    if (zone) zone.defaultValue = Intl.DateTimeFormat().resolvedOptions().timeZone ?? zone.defaultValue;
    view.reveal();
    const log = sheet.querySelector("[data-log]");
    const shell = sheet.querySelector("[data-shell]");
    // For whoever loads the page again. A shell would be another one.
    history.replaceState(shell ? null : view.path, "");
    // What had the focus before may be gone.
    (sheet.querySelector(FIRST) ?? sheet.querySelector("button"))?.focus();
    if (log) read(log, view.ending.signal);
    if (shell) enterShell(shell, view.ending.signal);
    view.lookAgain();
}

/** Ends what the panel shows. */
function clear() {
    shown?.end();
    shown = null;
    sheet.replaceChildren();
}

/** Shows something else at the same path. */
export function openAnew() {
    const { path } = shown;
    clear();
    open(path);
}

/** Brings the panel up to date. */
export async function refresh() {
    const view = shown;
    // It was closed, something else is to take its place, or somebody types by now.
    const isOver = () => view !== shown || coming || !panel.open || sheet.querySelector(LASTING);
    if (!view || isOver()) return;
    const { status, text } = await view.look();
    if (isOver()) return;
    if (status === 200) {
        const fresh = sheet.cloneNode(false);
        fresh.innerHTML = text;
        morph(sheet, fresh);
    } else if (status === 404 && view.parting) {
        finish(...view.parting);
    } else if (status === 404 && !sheet.querySelector(":disabled")) {
        finish(`${title()} is gone.`, false);
    } else if (status === 404 || status === 401) {
        // The answer to the button that is pressed tells the rest soon, or the next sign-in.
        panel.close();
    }
    // Also while the board does not answer, as it restarts in its own update.
    view.lookAgain();
}

/** The name of what the panel shows. */
export function title() {
    return sheet.querySelector("#panel-name")?.textContent ?? "";
}

/** True if something would be lost with the page: what somebody types, a shell, or the answer to a button. */
export function isBusy() {
    return panel.open && (sheet.querySelector(`${LASTING}, :disabled`) || document.activeElement?.matches("input"));
}

/** Follows a log until `ended`. */
async function read(log, ended) {
    while (!ended.aborted) {
        try {
            const answer = await ask(log.dataset.log, { signal: ended });
            if (!answer.ok) throw new Refusal(await answer.text());
            const lines = answer.body.pipeThrough(new TextDecoderStream()).getReader();
            log.replaceChildren();
            let length = 0;
            for (let part = await lines.read(); !part.done; part = await lines.read()) {
                const atEnd = log.scrollTop + log.clientHeight >= log.scrollHeight - 8;
                // Each part is a node of its own: screen readers read out only what is new.
                log.append(part.value.replace(COLOURS, ""));
                length += log.lastChild.length;
                while (length > LONGEST_LOG && log.firstChild !== log.lastChild) {
                    length -= log.firstChild.length;
                    log.firstChild.remove();
                }
                if (atEnd) log.scrollTop = log.scrollHeight;
            }
        } catch (error) {
            // Closed, or cut off: then it is read again.
            if (error instanceof Refusal && log.textContent !== error.message) log.textContent = error.message;
        }
        await new Promise((done) => setTimeout(done, 2000));
    }
}

/** Has a shell in the panel until `ended`. */
async function enterShell(element, ended) {
    const { shell } = await import("/terminal.js");
    await shell(element, element.dataset.shell, ask, ended).catch(() => null);
}

/** Closes the panel, as nobody is signed in any more. `isExpired`: nobody wanted that, so a form that is filled in waits. */
export function leave(isExpired) {
    unfinished = isExpired && panel.open && sheet.querySelector(".fields") !== null;
    coming?.end();
    coming = null;
    panel.close();
    // News stay that have ended the session: another password.
    if (!isExpired) begun.hidden = true;
}

/** Opens what was open when the session expired, or when somebody loaded the page again. */
export function reopen() {
    if (unfinished) {
        // That the session had ended.
        said.hidden = true;
        shown = new View(shown.path);
        shown.reveal();
    } else if (history.state) {
        open(history.state);
    }
    unfinished = false;
}

/** Ends a form that has done its work. Its session may have ended by that, before the answer came. */
export function complete(text) {
    unfinished = false;
    finish(text);
}

/** Goes back to the overview, where what has begun is seen, and tells what came of it. */
export function finish(text, well = true) {
    panel.close();
    said.hidden = true;
    show(begun, text, well);
    clearTimeout(fading);
    // What went wrong stays until somebody goes on.
    if (well) fading = setTimeout(() => (begun.hidden = true), SEEN);
}

/** Tells something in the panel, or on the overview if somebody has closed the panel meanwhile. */
export function tell(text, well) {
    if (panel.open) show(said, text, well);
    else finish(text, well);
}

function show(news, text, well) {
    news.textContent = text;
    news.className = `note ${well ? "well" : "bad"}`;
    news.hidden = false;
}

panel.addEventListener("close", () => {
    const last = coming ?? shown;
    // Browsers tell it late: something else may have been opened since.
    if (last && !last.isSeen) return;
    coming?.end();
    coming = null;
    shown?.end();
    sheet.removeAttribute("aria-busy");
    history.replaceState(null, "");
});

document.addEventListener("pointerdown", (event) => (pressed = event.target));

document.addEventListener("click", (event) => {
    const control = event.target.closest("[data-act=close], [data-open]");
    // Beside the panel, unless somebody only marked text in it, would lose what was typed, or has opened it by a double click.
    const isBeside = event.target === panel && pressed === panel && event.detail < 2 && !sheet.querySelector(LASTING);
    if (control?.dataset.open) open(control.dataset.open);
    else if (control || isBeside) panel.close();
});

// Escape is easily pressed by mistake. Browsers let a dialog's own event for it stop the first press only.
document.addEventListener("keydown", (event) => {
    if (event.key !== "Escape" || event.isComposing || !panel.open) return;
    const fields = [...sheet.querySelectorAll(".fields :is(input, textarea)")];
    if (fields.every((one) => one.value === one.defaultValue)) return;
    event.preventDefault();
    if (confirm("Close this form? What you have entered will be lost.")) panel.close();
});
