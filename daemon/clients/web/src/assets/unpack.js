// Has a board unpack an archive, and shows its progress.

import { closest, one } from "./elements.js";
import { page, tell } from "./place.js";
import { Refusal, ask, reason } from "./requests.js";

/** @typedef {{ Entries: number, Bytes: number, LeftOut: number, Reasons: string[], error?: string }} Unpacked */

/**
 * Reports each line of the answer, and returns the last.
 * @param {Response} answer
 * @param {(line: Unpacked) => void} report
 */
async function follow(answer, report) {
    if (!answer.ok || !answer.body) throw new Refusal(await answer.text());
    const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
    let lines = [""];
    for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
        lines = (lines.join("\n") + piece.value).split("\n").slice(-2);
        if (lines.length > 1) report(JSON.parse(lines[0]));
    }
    return /** @type {Unpacked} */ (JSON.parse(lines[0]));
}

/** @param {HTMLFormElement} form */
async function unpack(form) {
    const [button, note] = [one(form, "button", HTMLButtonElement), one(form, ".note", HTMLElement)];
    const say = (/** @type {string} */ textContent, level = "calm") => Object.assign(note, { textContent, className: `note ${level}`, hidden: false });
    const body = new URLSearchParams([...new FormData(form)].map(([name, value]) => [name, `${value}`]));
    const warn = (/** @type {Event} */ event) => event.preventDefault();
    addEventListener("beforeunload", warn);
    button.disabled = true;
    say("Unpacking …");
    try {
        const answer = await ask(form.action, { method: "POST", body });
        const last = await follow(answer, ({ Bytes }) => say(`Unpacking: ${Math.round(Bytes / 1e6)} MB …`));
        if (last.error) throw new Refusal(last.error);
        if (last.LeftOut) throw new Refusal([`Entries unpacked: ${last.Entries}. Left out: ${last.LeftOut}.`, ...last.Reasons].join("\n"));
        note.hidden = true;
        form.removeAttribute("data-edited");
        tell(`${body.get("path")} is unpacked.`, true);
        if (form.isConnected) location.hash = `${form.dataset.top}${encodeURIComponent(body.get("into")?.trim().replace(/^\/+/, "") ?? "")}`;
    } catch (error) {
        say(reason(error), "bad");
        if (!form.isConnected) tell(`${body.get("path")}: ${reason(error)}`, false);
    } finally {
        button.disabled = false;
        removeEventListener("beforeunload", warn);
    }
}

// Captured before `forms.js`, which waits for a whole answer.
page.addEventListener(
    "submit",
    (event) => {
        const form = closest(event, "#unpack");
        if (!(form instanceof HTMLFormElement)) return;
        event.preventDefault();
        event.stopPropagation();
        unpack(form);
    },
    { capture: true },
);
