// Fetches the pictures of `html/gallery.rs`. Their blobs have no image type, so SVG and HTML are never rendered, whatever a file's name.

import { Refusal, ask } from "./requests.js";

const [MAX_BYTES, MAX_PIXELS] = [64e6, 120e6];
const TOO_LARGE = "This picture is too large to show. Download it instead.";

/** The browser lacks the format, or the file is damaged. */
export class Undecodable extends Refusal {
    message = "This browser can't show this file. Download it instead.";
}

/**
 * An entry's path, escaped for a query.
 * @param {HTMLElement} entry
 */
export function pathOf(entry) {
    return `${entry.parentElement?.dataset.folder}${entry.dataset.name}`;
}

/**
 * The first bytes of a file, or all of them.
 * @param {HTMLElement} entry
 * @param {AbortSignal} signal
 */
export async function read(entry, signal, length = Number(entry.dataset.size)) {
    if (length > MAX_BYTES) throw new Refusal(TOO_LARGE);
    const answer = await ask(`${entry.parentElement?.dataset.content}?path=${pathOf(entry)}&length=${length}`, { signal });
    if (answer.ok) return answer.blob();
    const message = await answer.text();
    throw answer.status === 503 ? new Error(message) : new Refusal(message);
}

/**
 * Loading reads only a picture's dimensions, so a huge picture is refused before its pixels take memory.
 * @param {Blob} blob
 */
export async function load(blob) {
    const image = Object.assign(new Image(), { src: URL.createObjectURL(blob), draggable: false });
    await new Promise((done) => (image.onload = image.onerror = done));
    URL.revokeObjectURL(image.src);
    if (!image.naturalWidth) throw new Undecodable();
    if (image.naturalWidth * image.naturalHeight > MAX_PIXELS) throw new Refusal(TOO_LARGE);
    return image;
}
