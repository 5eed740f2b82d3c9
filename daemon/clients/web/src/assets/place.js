// The place that is shown: its address, its drafts, its logs and shells, and messages.

import { all, one } from "./elements.js";
import { followLog } from "./log.js";
import { morph } from "./morph.js";

/** How long good news is shown, in milliseconds. */
const SEEN = 20_000;
/** The pause in typing after which the board searches, in milliseconds. */
const PAUSE = 150;
/** Forms that the user has edited, or that wait for their answer. */
const DRAFT = "form[data-edited], form:has(:disabled)";

export const page = one(document, "#page", HTMLElement);
const said = one(document, "#said", HTMLElement);

/** @type {Map<string, Element>} Places that were left with a draft, by their address. */
const drafts = new Map();
/** @type {Map<HTMLElement, AbortController>} The logs and shells that are open. */
const streams = new Map();
/** The address of the place that is shown. */
let shown = "";
let fading = 0;
let typing = 0;

/** The address of the place that the user wants. */
export function address() {
    return location.hash.slice(1) || "/apps";
}

/** Fetches the place again now. */
export function refresh() {
    dispatchEvent(new Event("refresh"));
}

/**
 * Shows what the board has rendered for an address.
 * @param {string} markup
 * @param {string} at
 */
export function show(markup, at) {
    const fresh = Object.assign(document.createElement("div"), { id: page.id, innerHTML: markup });
    const isNew = at !== shown || page.hidden;
    if (at !== shown) swap(at);
    const next = one(fresh, "main", HTMLElement);
    const isLost = (/** @type {Element} */ form) => !next.querySelector(`#${CSS.escape(form.getAttribute("id") ?? "")}`);
    // A moment without a leader must not cost typed text.
    if (next.querySelector("[data-missing]") && all(page, "form[data-edited], .setting:has([data-edited])").some(isLost)) next.dataset.own = "";
    const [text, newer] = [page.querySelector("#text:not([data-edited])"), next.querySelector("#text")];
    // An editor follows its file until somebody types.
    if (text?.getAttribute("data-version") !== newer?.getAttribute("data-version")) text?.remove();
    const isFirst = !page.querySelector("main");
    morph(page, fresh);
    page.hidden = false;
    page.dataset.at = at;
    const heading = one(page, "h1", HTMLElement);
    document.title = `${heading.textContent} · ${page.querySelector(".top b")?.textContent}`;
    if (isNew) heading.focus({ preventScroll: true });
    if (isNew && isFirst) scrollTo(0, 0);
    connect();
    search();
    page.dispatchEvent(new Event("shown"));
}

/**
 * Puts the place away, and brings back the drafts of another.
 * @param {string} at
 */
function swap(at) {
    const old = page.querySelector("main");
    if (old?.querySelector(DRAFT)) drafts.set(shown, old);
    old?.remove();
    const draft = drafts.get(at);
    if (draft) page.append(draft);
    drafts.delete(at);
    shown = at;
}

/** Starts the logs and shells that have appeared, and ends the others: a browser has only six connections to a board. */
function connect() {
    const wanted = page.hidden ? [] : all(page, "[data-log], [data-shell]");
    for (const [element, ending] of streams) {
        if (wanted.includes(element)) continue;
        ending.abort();
        streams.delete(element);
    }
    for (const element of wanted.filter((found) => !streams.has(found))) {
        const ending = new AbortController();
        streams.set(element, ending);
        if (element.dataset.log) {
            followLog(element, ending.signal);
        } else {
            element.querySelector("textarea")?.focus();
            import("./terminal.js").then(({ shell }) => shell(element, ending.signal));
        }
    }
}

/** Hides the apps that lack a word of the search. */
function search() {
    const field = page.querySelector("#search");
    if (!(field instanceof HTMLInputElement)) return;
    const words = field.value.toLowerCase().split(/\s+/);
    for (const app of all(page, "[data-words]")) app.hidden = !words.every((word) => app.dataset.words?.toLowerCase().includes(word));
}

/**
 * Has the board search. The words join the address, and the place is redrawn around the field, which keeps the focus.
 * @param {Event} event
 */
function searchOnBoard({ target: field }) {
    if (!(field instanceof HTMLInputElement) || !field.dataset.place) return;
    clearTimeout(typing);
    typing = setTimeout(() => {
        if (!field.isConnected || address() !== shown) return;
        history.replaceState(null, "", `${field.dataset.place}${encodeURIComponent(field.value)}`);
        shown = address();
        refresh();
    }, PAUSE);
}

/**
 * Hides the place without a session.
 * @param {boolean} isExpired The user did not sign out, so drafts wait for the next session.
 */
export function leave(isExpired) {
    swap("");
    page.hidden = true;
    page.replaceChildren();
    connect();
    if (isExpired) return;
    drafts.clear();
    said.hidden = true;
}

/** True if loading the page again would lose something. */
export function isBusy() {
    return drafts.size > 0 || document.querySelector(`${DRAFT}, [data-shell], [data-done], #uploads:not([hidden])`) !== null;
}

/**
 * Shows a message. An error stays until the user goes on.
 * @param {string} text
 * @param {boolean} isWell
 */
export function tell(text, isWell) {
    Object.assign(said, { textContent: text, className: `note ${isWell ? "well" : "bad"}`, hidden: !text });
    clearTimeout(fading);
    if (isWell) fading = setTimeout(() => (said.hidden = true), SEEN);
}

page.addEventListener("input", search);
page.addEventListener("input", searchOnBoard);
page.addEventListener("pointerdown", () => (said.hidden = true));
addEventListener("hashchange", () => {
    page.querySelector("main")?.setAttribute("aria-busy", "true");
    if (said.matches(".bad")) said.hidden = true;
});

addEventListener("beforeunload", (event) => {
    if ([page, ...drafts.values()].some((place) => place.querySelector(":is(#editor, #text, .tracked)[data-edited]"))) event.preventDefault();
});
