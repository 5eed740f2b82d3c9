// Tracks the edits of a form of saved values. Its other fields follow the cluster. `app_settings.rs` is the other end.

import { all, fieldsOf } from "./elements.js";

/** @typedef {HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement} Field */

/** @type {WeakMap<Field, { was: string, typed: string }>} Each edited field's text before the edit, and now. */
const edits = new WeakMap();

/** @param {Field} field */
function checkBox(field) {
    return field instanceof HTMLInputElement && field.type === "checkbox" ? field : null;
}

/**
 * The text that the board has rendered last.
 * @param {Field} field
 */
function savedText(field) {
    if (field instanceof HTMLSelectElement) return [...field.options].find((option) => option.defaultSelected)?.value ?? "";
    const box = checkBox(field);
    if (box) return box.defaultChecked ? "on" : "";
    return field.defaultValue;
}

/**
 * Records what the user has entered.
 * @param {HTMLFormElement} form
 * @param {EventTarget | null} target
 */
export function noteEdit(form, target) {
    const field = fieldsOf(form).find((one) => one === target);
    if (!field) return;
    const typed = checkBox(field)?.checked === false ? "" : field.value;
    edits.set(field, { was: edits.get(field)?.was ?? savedText(field), typed });
    showEdits(form);
}

/**
 * Marks and counts the edited fields, and gives the others their saved values.
 * @param {HTMLElement} form
 */
export function showEdits(form) {
    for (const field of fieldsOf(form)) {
        if (edits.get(field)?.typed === savedText(field)) edits.delete(field);
        const text = edits.get(field)?.typed ?? savedText(field);
        const box = checkBox(field);
        if (box) box.checked = Boolean(text);
        else if (field.value !== text) field.value = text;
        field.toggleAttribute("data-edited", edits.has(field));
    }
    const count = all(form, "[data-edited]").length;
    form.toggleAttribute("data-edited", count > 0);
    const summary = count > 0 ? `${count} unsaved ${count === 1 ? "change" : "changes"}` : "";
    for (const status of all(form, "#unsaved")) if (status.textContent !== summary) status.textContent = summary;
}

/** @param {HTMLElement} form */
export function forgetEdits(form) {
    for (const field of fieldsOf(form)) edits.delete(field);
    showEdits(form);
}

/**
 * Adds the earlier text of each edited field to a request, so that the board notices another user's change.
 * @param {HTMLFormElement} form
 * @param {URLSearchParams} body
 */
export function appendEdits(form, body) {
    for (const field of fieldsOf(form)) {
        const edit = edits.get(field);
        if (edit) body.append(`was:${field.name}`, edit.was);
    }
}
