// Mistakes in forms, each shown where it is.

/**
 * Shows an error at the field that the response names. Errors of the docker command name none: they are shown at the field whose value or
 * variable they quote, or else at the stack file.
 */
export function pointOut(form, text, name) {
    const fields = [...form.querySelectorAll("input:not([type=file], [type=hidden]), textarea")];
    const quoted = /['"]([^'"]+)['"]/.exec(text)?.[1];
    const field =
        fields.find((one) => one.name === name) ??
        fields.findLast((one) => quoted && one.value.trim() === quoted) ??
        fields.find((one) => text.includes(`variable ${one.name} `)) ??
        fields.find((one) => one.name === "file");
    if (!field) return false;
    const note = document.createElement("span");
    note.className = "note bad";
    note.role = "alert";
    note.dataset.said = "here";
    note.textContent = text;
    // Beside a button there is no room for it.
    (form.matches(".line") ? form.lastElementChild : field).after(note);
    field.setAttribute("aria-invalid", "true");
    field.focus();
    if (field.name === "file") select(field, text);
    const forget = () => {
        note.remove();
        field.removeAttribute("aria-invalid");
    };
    field.addEventListener("input", forget, { once: true });
    form.addEventListener("submit", forget, { once: true });
    return true;
}

/** Selects the line that the docker command names: by its number, its port, or by a path such as `services.web.ports`. */
function select(field, text) {
    const lines = field.value.split("\n");
    let line = Number(/line (\d+)/.exec(text)?.[1] ?? 0) - 1;
    const port = /'(\d+)'/.exec(text)?.[1];
    if (port) line = lines.findIndex((one) => new RegExp(`\\b${port}\\b`).test(one));
    if (line < 0) {
        const keys = (/^\S*\.\S+/.exec(text)?.[0] ?? "").split(".").filter((key) => key && !/^\d+$/.test(key));
        const extra = /Additional property (\S+)/.exec(text)?.[1];
        for (const key of extra ? [...keys, extra] : keys) {
            const found = lines.findIndex((one, at) => at > line && one.trim().startsWith(`${key}:`));
            if (found >= 0) line = found;
        }
    }
    if (line < 0 || line >= lines.length) return;
    const start = lines.slice(0, line).join("\n").length + (line ? 1 : 0);
    field.setSelectionRange(start, start + lines[line].length);
    field.scrollTop = (field.scrollHeight / lines.length) * Math.max(line - 2, 0);
}
