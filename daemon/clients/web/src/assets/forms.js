// Submits forms, and shows each reply where it belongs. `form.rs` is the other end.

import { selectLine } from "./editor.js";
import { appendEdits, forgetEdits, noteEdit, showEdits } from "./edits.js";
import { all, closest, fieldsOf, save } from "./elements.js";
import { page, refresh, tell } from "./place.js";
import { Refusal, ask, authorization, reason } from "./requests.js";

/** @type {WeakSet<Element>} The forms with text that the board has not got. */
const editedSinceSent = new WeakSet();

/**
 * @param {HTMLFormElement} form
 * @param {HTMLButtonElement} button
 * @param {string} agreed The token of the question that the user has agreed to.
 */
async function send(form, button, agreed = "") {
    const body = new URLSearchParams();
    for (const [name, value] of new FormData(form)) if (typeof value === "string") body.append(name, value);
    // Older phones omit the submitter.
    body.append(button.name, button.value);
    body.append("agreed", agreed);
    if (body.has("now")) body.set("now", new Date().toISOString());
    appendEdits(form, body);
    editedSinceSent.delete(form);
    const [title, at, hadFocus] = [page.querySelector("h1")?.textContent ?? "", location.hash, document.activeElement === button];
    // If another place is shown by now, a message needs the name of its own.
    const named = (/** @type {string} */ text) => (location.hash === at || text.includes(title) ? text : `${title}: ${text}`);
    forgetMistakes(form);
    button.disabled = true;
    try {
        const bundle = form.querySelector("[data-upload]");
        if (bundle instanceof HTMLInputElement && button.value === "check") await upload(bundle);
        const answer = await ask(form.getAttribute("action") ?? "", { method: "POST", body });
        const file = answer.headers.get("Bramble-File");
        const content = file ? await answer.blob() : await answer.text();
        const download = answer.headers.get("Bramble-Download");
        const token = answer.headers.get("Bramble-Question");
        if (download) {
            Object.assign(document.createElement("a"), { href: download, download: "" }).click();
        } else if (typeof content !== "string") {
            save(decodeURIComponent(file ?? ""), content);
            finish(form);
        } else if (token) {
            showQuestion(form, content, () => send(form, button, token));
            if (!form.isConnected) tell(named("Nothing was changed: go back there to answer a question."), false);
        } else if (!answer.ok) {
            if (!pointOut(form, content, answer.headers.get("Bramble-Field"))) tell(named(content), false);
        } else if (answer.headers.get("Content-Type")?.startsWith("text/html")) {
            showResult(form, content);
            if (!form.isConnected) tell(named("Go back there to see the result."), true);
        } else {
            finish(form);
            tell(named(content), true);
            if (location.hash === at) location.hash = answer.headers.get("Bramble-Go") ?? at;
        }
    } catch (error) {
        tell(named(reason(error)), false);
    } finally {
        button.disabled = false;
        if (hadFocus && document.activeElement === document.body) button.focus();
        refresh();
    }
}

/**
 * Shows the risks of a form's change, one on each line of `text`. The question outlasts a redraw, but not an edit of the form.
 * @param {HTMLFormElement} form
 * @param {string} text
 * @param {() => void} agree
 */
function showQuestion(form, text, agree) {
    const question = Object.assign(document.createElement("div"), { className: "question", role: "alert", tabIndex: -1 });
    Object.assign(question.dataset, { plan: "", said: "" });
    const notes = text.split("\n").map((textContent) => Object.assign(document.createElement("p"), { className: "note bad", textContent }));
    const cancel = () => {
        question.remove();
        // A ticked box must not look as if it were saved.
        if (form.matches(".line")) finish(form);
        form.querySelector("button")?.focus();
    };
    const buttons = Object.assign(document.createElement("div"), { className: "buttons" });
    buttons.append(
        Object.assign(document.createElement("button"), { type: "button", className: "danger", textContent: "Continue anyway", onclick: agree }),
        Object.assign(document.createElement("button"), { type: "button", textContent: "Cancel", onclick: cancel }),
    );
    question.append(...notes, buttons);
    tell("", true);
    form.append(question);
    question.focus();
}

/**
 * Empties a form that has done its work, unless the user has typed on while it waited for the reply.
 * @param {HTMLFormElement} form
 */
function finish(form) {
    if (editedSinceSent.has(form)) return;
    form.reset();
    form.removeAttribute("data-edited");
    for (const plan of all(form, "[data-plan]")) plan.remove();
    // A button may be only one of the steps there.
    if (!form.matches(".buttons")) form.closest("details")?.removeAttribute("open");
}

/**
 * Shows markup in a form, with each error at its field.
 * @param {HTMLFormElement} form
 * @param {string} markup
 */
function showResult(form, markup) {
    const [result] = all(form, "[data-result]");
    if (!result) return;
    tell("", true);
    result.innerHTML = markup;
    if (result.querySelector("[data-done]")) finish(form);
    const fields = fieldsOf(form);
    // Backwards: the first error ends up first, and gets the focus.
    for (const note of all(result, "[data-field]").reverse()) {
        const field = fields.find(({ name }) => name === note.dataset.field);
        if (!field) continue;
        attach(field, note);
        if (field instanceof HTMLTextAreaElement && note.dataset.line) selectLine(field, Number(note.dataset.line));
    }
    if (form.querySelector("[aria-invalid]")) return;
    const [news = result] = all(result, "[data-plan]");
    news.tabIndex = -1;
    news.focus({ preventScroll: true });
    news.scrollIntoView({ block: "nearest" });
}

/**
 * Shows an error at the field that the reply names, or whose value it quotes; false if there is none.
 * @param {HTMLFormElement} form
 * @param {string} text
 * @param {string | null} name
 */
function pointOut(form, text, name) {
    const fields = fieldsOf(form).reverse();
    const quoted = /['"]([^'"]+)['"]/.exec(text)?.[1];
    const field = fields.find((one) => one.name === name) ?? fields.find((one) => one.value.trim() === quoted);
    if (!field || !form.isConnected) return false;
    attach(field, Object.assign(document.createElement("span"), { className: "note bad", textContent: text }));
    return true;
}

/**
 * @param {HTMLElement} field
 * @param {HTMLElement} note
 */
function attach(field, note) {
    note.role = "alert";
    note.dataset.said = "";
    // Beside a button there is no room for it.
    (field.closest(".editor") ?? field.closest(".line")?.lastElementChild ?? field).after(note);
    field.setAttribute("aria-invalid", "true");
    field.closest("details")?.setAttribute("open", "");
    field.focus();
}

/** @param {Element} root */
function forgetMistakes(root) {
    for (const note of all(root, "[data-said]")) note.remove();
    for (const field of all(root, "[aria-invalid]")) field.removeAttribute("aria-invalid");
}

/**
 * Uploads a field's file, if it has one, with progress, which fetch cannot report.
 * @param {HTMLInputElement} field
 * @returns {Promise<void> | undefined}
 */
function upload(field) {
    const file = field.files?.[0];
    if (!file) return undefined;
    return new Promise((done, fail) => {
        const request = new XMLHttpRequest();
        request.open("POST", field.dataset.upload ?? "");
        request.setRequestHeader("Authorization", authorization());
        request.upload.onprogress = ({ loaded, total }) => {
            if (field.isConnected) tell(`Uploading: ${Math.floor((100 * loaded) / total)} %`, true);
        };
        request.onload = () => (request.status === 200 ? done() : fail(new Refusal(request.responseText)));
        request.onerror = fail;
        request.send(file);
    });
}

page.addEventListener("submit", (event) => {
    event.preventDefault();
    if (!(event.target instanceof HTMLFormElement)) return;
    const button = event.submitter ?? event.target.querySelector("button");
    if (button instanceof HTMLButtonElement) send(event.target, button);
});

page.addEventListener("input", (event) => {
    const form = closest(event, "form");
    if (!(form instanceof HTMLFormElement)) return;
    form.setAttribute("data-edited", "");
    editedSinceSent.add(form);
    if (form.matches(".tracked")) noteEdit(form, event.target);
    for (const plan of all(form, "[data-plan]")) plan.remove();
    // The errors of a compose file stay in sight while it is mended.
    const own = closest(event, ".line") ?? closest(event, "label");
    if (own) forgetMistakes(own);
});

page.addEventListener("reset", (event) => {
    const form = closest(event, ".tracked");
    if (!form) return;
    forgetEdits(form);
    forgetMistakes(form);
    for (const plan of all(form, "[data-plan]")) plan.remove();
});

page.addEventListener("shown", () => {
    for (const form of all(page, ".tracked")) showEdits(form);
});
