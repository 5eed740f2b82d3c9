// Uploads files and folders into a volume, piece by piece. They go on while other places are shown, and resume after a broken connection.

import { closest, one } from "./elements.js";
import { page, refresh } from "./place.js";
import { Refusal, ask, reason } from "./requests.js";

/** The bytes of one request. */
const PIECE = 8 << 20;
/** Files that are sent at the same time. A browser has six connections to a board. */
const LANES = 3;
/** Tries of one piece, which take about five minutes together. */
const TRIES = 24;
/** The most failures that are named. */
const NAMED = 3;

/** @typedef {{ file: File, url: string, sent: number }} Upload */

const panel = one(document, "#uploads", HTMLElement);
const [text, meter, button] = [one(panel, "p", HTMLElement), one(panel, "meter", HTMLMeterElement), one(panel, "button", HTMLElement)];

/** The uploads since the panel appeared. */
function batch() {
    return { waiting: /** @type {Upload[]} */ ([]), failures: /** @type {string[]} */ ([]), files: 0, done: 0, bytes: 0, sent: 0, lanes: 0, ending: new AbortController() };
}
let all = batch();

/** @param {string} [trouble] */
function report(trouble = "") {
    const { failures, files, done, bytes, sent, lanes } = all;
    const left = failures.length ? ` ${failures.length} failed: ${failures.slice(0, NAMED).join("; ")}` : "";
    const percent = Math.floor((100 * sent) / Math.max(bytes, 1));
    text.textContent = lanes ? `Uploading: ${done} of ${files} files, ${percent} %.${left} ${trouble}` : `Uploaded ${done} of ${files} files.${left}`;
    Object.assign(meter, { max: bytes, value: sent, hidden: !lanes });
    button.textContent = lanes ? "Stop" : "Close";
    panel.className = `note ${failures.length ? "bad" : "calm"}`;
    panel.hidden = !files;
}

/**
 * Sends the piece at an offset, or asks for the status without one.
 * @param {Upload} upload
 * @param {number | undefined} offset
 * @param {AbortSignal} signal
 * @returns {Promise<{ Received: number, IsDone: boolean }>}
 */
async function request({ file, url }, offset, signal) {
    const body = offset === undefined ? null : file.slice(offset, offset + PIECE);
    const answer = await ask(offset === undefined ? url : `${url}&offset=${offset}`, { method: "PUT", body, signal });
    if (answer.ok) return answer.json();
    const message = await answer.text();
    throw answer.status === 503 ? new Error(message) : new Refusal(message);
}

/**
 * @param {Upload} upload
 * @param {ReturnType<typeof batch>} own
 */
async function send(upload, own) {
    const { signal } = own.ending;
    // A large file may have arrived in part before.
    let offset = upload.file.size > PIECE / 8 ? undefined : 0;
    for (let failed = 0; ; ) {
        try {
            const status = await request(upload, offset, signal);
            own.sent += status.Received - upload.sent;
            [offset, upload.sent, failed] = [status.Received, status.Received, offset === undefined ? failed : 0];
            if (status.IsDone) return;
            report();
        } catch (error) {
            failed += 1;
            if (error instanceof Refusal || signal.aborted || failed === TRIES) throw error;
            report("Waiting for the board …");
            await new Promise((done) => setTimeout(done, Math.min(failed, 15) * 1000));
            offset = undefined;
        }
    }
}

/** @param {ReturnType<typeof batch>} own */
async function lane(own) {
    own.lanes += 1;
    for (let upload = own.waiting.shift(); upload; upload = own.waiting.shift()) {
        try {
            await send(upload, own);
            own.done += 1;
        } catch (error) {
            own.failures.push(error instanceof Refusal ? error.message : `${upload.file.name}: ${reason(error)} Choose it again to go on.`);
        }
        report();
    }
    own.lanes -= 1;
    report();
    refresh();
}

/**
 * @param {HTMLElement} target The element with `data-files`.
 * @param {[string, File][]} files Each with its path below the folder. The path of an empty folder ends with a slash.
 */
function add(target, files) {
    if (!all.lanes) all = batch();
    const replace = target.querySelector("[type=checkbox]:checked") ? "any" : "";
    for (const [name, file] of files) {
        const path = `${target.dataset.folder?.replace(/\/$/, "")}/${name}`;
        const query = new URLSearchParams({ path, size: `${file.size}`, modified: new Date(file.lastModified).toISOString(), replace });
        all.waiting.push({ file, url: `${target.dataset.files}${name.endsWith("/") ? "/folder" : ""}?${query}`, sent: 0 });
        [all.files, all.bytes] = [all.files + 1, all.bytes + file.size];
    }
    while (all.lanes < LANES && all.waiting.length) lane(all);
    report();
}

/**
 * The files and empty folders in and below a dropped entry. A database's data may be unusable without its empty folders.
 * @param {FileSystemEntry} entry
 * @returns {Promise<[string, File][]>}
 */
async function filesOf(entry) {
    if (entry.isFile) return [[entry.fullPath.slice(1), await new Promise((done, fail) => /** @type {FileSystemFileEntry} */ (entry).file(done, fail))]];
    const reader = /** @type {FileSystemDirectoryEntry} */ (entry).createReader();
    /** @type {[string, File][][]} */
    const found = [];
    for (;;) {
        /** @type {FileSystemEntry[]} */
        const entries = await new Promise((done, fail) => reader.readEntries(done, fail));
        if (!entries.length) return found.length ? found.flat() : [[`${entry.fullPath.slice(1)}/`, new File([], entry.name)]];
        found.push(...(await Promise.all(entries.map(filesOf))));
    }
}

page.addEventListener("change", (event) => {
    const [target, field] = [closest(event, "[data-files]"), closest(event, "[type=file]")];
    if (!target || !(field instanceof HTMLInputElement)) return;
    add(
        target,
        [...(field.files ?? [])].map((file) => [file.webkitRelativePath || file.name, file]),
    );
    field.value = "";
});

document.addEventListener("drop", async (event) => {
    const target = page.querySelector("[data-files]");
    const entries = [...(event.dataTransfer?.items ?? [])].flatMap((item) => item.webkitGetAsEntry() ?? []);
    if (!(target instanceof HTMLElement) || !entries.length) return;
    event.preventDefault();
    add(target, (await Promise.all(entries.map(filesOf))).flat());
});

button.addEventListener("click", () => {
    all.waiting.length = 0;
    all.ending.abort();
    all = batch();
    report();
});

addEventListener("beforeunload", (event) => {
    if (all.lanes) event.preventDefault();
});
