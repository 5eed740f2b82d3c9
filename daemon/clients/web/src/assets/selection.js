// Selects entries of a folder, across its pages and layouts. `files/selection.rs` is the other end.

import { all, closest, one } from "./elements.js";
import { page } from "./place.js";

/** @type {Set<string>} The selected names, or after "Select all" the others. */
const names = new Set();
let isInverted = false;
/** The folder and the search of the selection. */
let scope = "";
/** The name at which a range with Shift begins. */
let anchor = "";

const nameOf = (/** @type {HTMLElement} */ entry) => entry.dataset.name ?? "";
const isSelected = (/** @type {HTMLElement} */ entry) => names.has(nameOf(entry)) !== isInverted;
const field = (/** @type {string} */ name) => one(page, `#selection [name=${name}]`, HTMLInputElement);

/** Brings the check boxes and the form up to date. */
function render() {
    const form = page.querySelector("#selection");
    if (!form) return;
    for (const entry of all(page, "#entries > li")) one(entry, "input", HTMLInputElement).checked = isSelected(entry);
    const [list, inverted] = [[...names].join("/"), isInverted ? "on" : ""];
    // The question was about another selection.
    if (field("names").value !== list || field("all").value !== inverted) form.querySelector("[data-plan]")?.remove();
    [field("names").value, field("all").value] = [list, inverted];
    const amount = isInverted ? `All${names.size ? ` but ${names.size}` : ""}` : names.size;
    const [status, text] = [one(form, "[role=status]", HTMLElement), amount ? `${amount} selected` : ""];
    if (status.textContent !== text) status.textContent = text;
    for (const button of all(form, "[data-selected]")) button.hidden = !amount;
}

/** @param {boolean} isAll */
function reset(isAll) {
    names.clear();
    [isInverted, anchor] = [isAll, ""];
    render();
}

/**
 * @param {HTMLElement} entry
 * @param {boolean} isRange
 */
function toggle(entry, isRange) {
    const entries = all(page, "#entries > li");
    const [from, to] = [entries.map(nameOf).indexOf(anchor), entries.indexOf(entry)];
    const range = isRange && from >= 0 ? entries.slice(Math.min(from, to), Math.max(from, to) + 1) : [entry];
    anchor = nameOf(entry);
    const change = names.has(anchor) ? "delete" : "add";
    for (const other of range) names[change](nameOf(other));
    render();
}

page.addEventListener("click", (event) => {
    const [act, entry] = [closest(event, "[data-act]")?.dataset.act, closest(event, "#entries > li:has(.pick)")];
    if (act === "select-all" || act === "select-none") {
        reset(act === "select-all");
        one(page, "[data-act=select-all]", HTMLElement).focus();
    } else if (act === "keep-files") {
        const form = closest(event, "form");
        closest(event, "[data-plan]")?.remove();
        if (form) one(form, "[value=remove]", HTMLElement).focus();
    } else if (entry && closest(event, "input")) {
        toggle(entry, event.shiftKey);
    } else if (entry && event.shiftKey) {
        event.preventDefault();
        toggle(entry, true);
    }
});

// A form is reset when it has done its work.
page.addEventListener("reset", (event) => closest(event, "#selection") && reset(false));

page.addEventListener("shown", () => {
    const hasForm = page.querySelector("#selection") !== null;
    // A board that is silent for a moment must not cost the selection.
    if (!hasForm && page.querySelector("[data-missing]")) return;
    const shown = hasForm ? JSON.stringify(["volume", "path", "matching"].map((name) => field(name).value)) : "";
    if (shown === scope) render();
    else reset(false);
    scope = shown;
});
