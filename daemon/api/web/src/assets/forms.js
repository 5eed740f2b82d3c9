// The panel's forms: authenticated submission, and filling them from files.

import { complete, finish, openAnew, panel, refresh, said, sheet, shown, open, tell, title } from "/panel.js";
import { Refusal, ask, authorization, reason } from "/requests.js";

/** The largest stack file, in bytes. */
const LARGEST_FILE = 100_000;

/** Submits a form, and shows the result. */
async function send(form, button) {
    // Read before the button is disabled: it names the action, and has the focus.
    const body = new URLSearchParams(new FormData(form));
    // Older phones omit the submitter.
    if (button.name) body.append(button.name, button.value);
    const focused = document.activeElement === button;
    const [view, name] = [shown, title()];
    let outcome = null;
    const report = (text, well) => {
        // If something else is shown by now, the message needs the object's name.
        outcome = [text.includes(name) ? text : `${name}: ${text}`, well];
        view.parting = /^(remove|image)/.test(button.value) ? outcome : null;
        tell(form.isConnected && panel.open ? text : outcome[0], well);
    };
    button.disabled = true;
    try {
        const bundle = form.querySelector("[data-upload]");
        if (bundle?.files[0] && button.value === "check") await upload(bundle);
        const answer = await ask(form.getAttribute("action"), { method: "POST", body });
        const text = await answer.text();
        const field = answer.headers.get("Bramble-Field");
        const isMarkup = answer.headers.get("Content-Type")?.startsWith("text/html");
        // The user has opened something else, which stays open.
        if (!form.isConnected) return isMarkup ? undefined : report(text, answer.ok);
        const plan = form.querySelector("[data-plan]");
        said.hidden = true;
        if (answer.ok && panel.open && button.value === "start" && "again" in form.dataset) return openAnew();
        if (answer.ok && form.classList.contains("fields") && !isMarkup) return complete(text);
        if (plan) plan.replaceChildren();
        if (plan && isMarkup) {
            plan.innerHTML = text;
            plan.scrollIntoView({ block: "nearest" });
            // The button that had the focus is gone.
            plan.firstElementChild.tabIndex = -1;
            plan.firstElementChild.focus({ preventScroll: true });
        } else if (answer.ok || !panel.open || !(await import("/mistakes.js")).pointOut(form, text, field)) {
            report(text, answer.ok);
        }
    } catch (error) {
        report(reason(error), false);
    } finally {
        button.disabled = false;
        if (focused && !panel.contains(document.activeElement)) button.focus();
    }
    await refresh();
    // The user may have closed the panel in the meantime.
    if (outcome && !panel.open && !said.hidden) finish(...outcome);
    return undefined;
}

/** Uploads a field's file with progress, which fetch cannot report. */
function upload(field) {
    return new Promise((done, fail) => {
        const request = new XMLHttpRequest();
        request.open("POST", field.dataset.upload);
        request.setRequestHeader("Authorization", authorization());
        request.upload.onprogress = ({ loaded, total }) => {
            // Something else may be open by now.
            if (field.isConnected) tell(`Uploading: ${Math.floor((100 * loaded) / total)} %`, true);
        };
        request.onload = () => (request.status === 200 ? done() : fail(new Refusal(request.responseText)));
        request.onerror = fail;
        request.send(field.files[0]);
    });
}

/** Puts a stack file into its form. */
async function take(file) {
    const form = sheet.querySelector("form");
    if (file.size > LARGEST_FILE) return tell(`${file.name} is too large for a stack file.`, false);
    form.file.value = await file.text();
    form.file.dispatchEvent(new Event("input", { bubbles: true }));
    const name = file.name.replace(/\.ya?ml$/i, "").toLowerCase();
    const usual = /^(docker-)?compose|^stack$/.test(name);
    if (!form.name.value && !usual) form.name.value = name.replace(/[^a-z0-9_-]+/g, "-");
    return undefined;
}

sheet.addEventListener("submit", (event) => {
    event.preventDefault();
    send(event.target, event.submitter);
});

// An edit invalidates the plan.
sheet.addEventListener("input", (event) => event.target.form?.querySelector("[data-plan]")?.replaceChildren());

sheet.addEventListener("change", ({ target }) => {
    // Bundles are uploaded unchanged.
    const isText = target.type === "file" && !target.dataset.upload;
    if (isText && target.files[0]) take(target.files[0]);
});

/** True if files are being dragged. Dragged text is left to the browser. */
const hasFiles = ({ dataTransfer }) => dataTransfer.types.includes("Files");

document.addEventListener("dragover", (event) => hasFiles(event) && event.preventDefault());

document.addEventListener("drop", async (event) => {
    if (!hasFiles(event)) return;
    event.preventDefault();
    const file = event.dataTransfer.files[0];
    if (!file || document.querySelector("#page").hidden) return;
    const bundle = panel.open && sheet.querySelector("[data-upload]");
    if (bundle) {
        bundle.files = event.dataTransfer.files;
        bundle.dispatchEvent(new Event("input", { bubbles: true }));
        return;
    }
    const path = "/panel/new/stack";
    // Keep a name that the user has already typed.
    if (!panel.open || shown?.path !== path) await open(path);
    if (shown?.path === path) take(file);
});
