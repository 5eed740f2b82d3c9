// The editor of compose files: line numbers, indentation, and files that are chosen or dropped. CodeMirror alone would be larger than
// this page may be, and needs a policy that allows inline styles.

import { closest, fieldsOf } from "./elements.js";
import { page, tell } from "./place.js";

/** The largest file, in bytes. */
const MAX_FILE = 500_000;

/** @type {File[]} Files that wait for the editor to appear. */
let dropped = [];

function editor() {
    const found = page.querySelector(".editor textarea");
    return found instanceof HTMLTextAreaElement ? found : null;
}

/** Keeps the line numbers beside their lines. */
function number() {
    const text = editor();
    const numbers = text?.previousElementSibling;
    if (!text || !numbers) return;
    const wanted = Array.from(text.value.split("\n"), (_, at) => at + 1).join("\n");
    if (numbers.textContent !== wanted) numbers.textContent = wanted;
    numbers.scrollTop = text.scrollTop;
}

/**
 * @param {HTMLTextAreaElement} text
 * @param {number} line From 1.
 */
export function selectLine(text, line) {
    const lines = text.value.split("\n");
    const start = lines.slice(0, line - 1).reduce((sum, { length }) => sum + length + 1, 0);
    text.setSelectionRange(start, start + (lines[line - 1]?.length ?? 0));
    text.scrollTop = parseFloat(getComputedStyle(text).lineHeight) * Math.max(line - 4, 0);
}

/**
 * A file's text. Editors on Windows may write UTF-16.
 * @param {File} file
 */
async function read(file) {
    const bytes = new Uint8Array(await file.arrayBuffer());
    return new TextDecoder(bytes[0] === 0xff ? "utf-16le" : bytes[0] === 0xfe ? "utf-16be" : "utf-8").decode(bytes);
}

/**
 * Puts each file into its field: that of a file beside the compose file, that of .env, or the editor.
 * @param {HTMLFormElement} form
 * @param {File[]} files
 */
async function take(form, files) {
    const fields = fieldsOf(form);
    for (const file of files) {
        const beside = fields.find(({ name }) => name === `file:${file.name}` || (name.startsWith("file:") && name.endsWith(`/${file.name}`)));
        const isEnv = /(^|\.)env$|^\.env\./.test(file.name);
        const field = beside ?? fields.find(({ name }) => name === (isEnv ? "env" : "file"));
        if (file.size > MAX_FILE) {
            tell(`${file.name} is too large.`, false);
        } else if (!field || (field.name === "file" && !/\.(ya?ml|txt)$/i.test(file.name))) {
            tell(`${file.name} is no compose file. Press Check first: the files that a compose file names get fields then.`, false);
        } else {
            field.value = await read(file);
            field.closest("details")?.setAttribute("open", "");
            field.dispatchEvent(new Event("input", { bubbles: true }));
        }
    }
}

page.addEventListener("input", number);
page.addEventListener("scroll", number, { capture: true });
page.addEventListener("shown", () => {
    number();
    const form = editor()?.form;
    if (form) take(form, dropped.splice(0));
});

// A new line keeps the indentation. Tab stays the key that leaves the field.
page.addEventListener("keydown", (event) => {
    const text = editor();
    if (!text || event.target !== text || event.key !== "Enter" || event.isComposing) return;
    const line = text.value.slice(0, text.selectionStart).split("\n").pop() ?? "";
    const indent = (/^ */.exec(line)?.[0] ?? "") + (line.endsWith(":") ? "  " : "");
    // The only way to insert text that Undo can take back.
    if (document.execCommand("insertText", false, `\n${indent}`)) event.preventDefault();
});

page.addEventListener("change", (event) => {
    const field = closest(event, "#editor [type=file]");
    if (!(field instanceof HTMLInputElement) || !field.form) return;
    take(field.form, [...(field.files ?? [])]);
    field.value = "";
});

// Dragged text is left to the browser.
document.addEventListener("dragover", (event) => event.dataTransfer?.types.includes("Files") && event.preventDefault());

document.addEventListener("drop", (event) => {
    const files = event.dataTransfer?.files;
    if (!files?.length || page.querySelector("[data-files]")) return;
    event.preventDefault();
    const [bundle, form] = [page.querySelector("[data-upload]"), editor()?.form];
    if (bundle instanceof HTMLInputElement) {
        bundle.files = files;
        bundle.dispatchEvent(new Event("input", { bubbles: true }));
    } else if (form) {
        take(form, [...files]);
    } else if (!page.hidden) {
        dropped = [...files];
        location.hash = "/add/file";
    }
});
