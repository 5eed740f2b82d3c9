// Dismissed notes, which each browser remembers for itself.

import { all, closest } from "./elements.js";
import { page } from "./place.js";

/** The name in localStorage of the dismissed keys. */
const DISMISSED = "dismissed-notes";
/** The name under which release 04db3721 stores that the first steps are hidden. */
const NO_STEPS = "no-steps";
const MAX_KEYS = 1000;

function dismissed() {
    return (localStorage.getItem(DISMISSED) ?? (localStorage.getItem(NO_STEPS) ? "steps" : "")).split(" ");
}

/** @param {HTMLElement} note */
function keyOf(note) {
    return encodeURIComponent(note.dataset.note ?? "");
}

function apply() {
    const known = new Set(dismissed());
    for (const note of all(page, "[data-note]")) note.toggleAttribute("data-dismissed", known.has(keyOf(note)));
}

/**
 * @param {string[]} keys
 * @param {string} next The selector of the element that gets the focus, since the pressed button disappears.
 */
function store(keys, next) {
    localStorage.setItem(DISMISSED, [...new Set(keys)].slice(-MAX_KEYS).join(" "));
    apply();
    (all(page, next)[0] ?? all(page, "h1")[0])?.focus({ preventScroll: true });
}

page.addEventListener("click", (event) => {
    const note = closest(event, "[data-act=dismiss]") && closest(event, "[data-note]");
    if (note) store([...dismissed(), keyOf(note)], "#show-notes");
    else if (closest(event, "#show-notes")) store([], "[data-note]:not([hidden]) [data-act=dismiss]");
});
page.addEventListener("shown", apply);
addEventListener("storage", apply);
