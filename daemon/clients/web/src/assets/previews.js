// Draws previews into the tiles that are in sight.

import { all, one } from "./elements.js";
import { thumbnail } from "./exif.js";
import { Undecodable, load, read } from "./pictures.js";
import { page } from "./place.js";
import { Refusal } from "./requests.js";

/** The bytes that hold a JPEG's EXIF segment. */
const HEAD = 66_000;
/** Previews in progress. The poll and uploads take four of a browser's six connections. */
const LANES = 2;
/** The largest side of a preview, in pixels. */
const SIDE = 256;
/** Previews that are kept out of sight. */
const KEPT = 120;
/** The pause after a failed request, in milliseconds. */
const RETRY = 5000;
/** Formats that only some browsers have. */
const RARE = ["avif", "heic", "heif", "jxl", "tif", "tiff"];
/** The quarter turns of the EXIF orientations 1 to 8, and the orientations that are mirrored first. */
const TURNS = [0, 0, 2, 2, 3, 1, 1, 3];
const MIRRORED = [2, 4, 5, 7];

/** @type {Set<HTMLElement>} */
const visible = new Set();
/** @type {Set<HTMLElement>} Tiles with their preview or their final placeholder, the oldest first. */
const finished = new Set();
/** @type {Map<HTMLElement, AbortController>} */
const loading = new Map();
/** @type {Map<string, boolean>} Whether the browser has decoded a format. Files of a rare format that has only failed are not fetched. */
const decodes = new Map();
/** @type {HTMLElement[]} */
let tiles = [];
/** @type {Promise<unknown>} Pictures are decoded in turn: a photo takes 50 MB or more. */
let decoding = Promise.resolve();

/**
 * The square in the middle of a picture.
 * @param {Blob} blob
 */
async function draw(blob, orientation = 1) {
    await load(blob);
    const turn = decoding.then(async () => {
        const bitmap = await createImageBitmap(blob).catch(() => Promise.reject(new Undecodable()));
        const { width, height } = bitmap;
        // The usual thumbnail has black bars around a photo of 3:2.
        const crop = width === 160 && height === 120 ? 104 : Math.min(width, height);
        const side = Math.min(crop, SIDE);
        const canvas = Object.assign(document.createElement("canvas"), { width: side, height: side });
        const pen = canvas.getContext("2d");
        if (pen) {
            pen.imageSmoothingQuality = "high";
            pen.translate(side / 2, side / 2);
            pen.rotate(((TURNS[orientation - 1] ?? 0) * Math.PI) / 2);
            if (MIRRORED.includes(orientation)) pen.scale(-1, 1);
            pen.drawImage(bitmap, (width - crop) / 2, (height - crop) / 2, crop, crop, -side / 2, -side / 2, side, side);
            // A canvas defers its drawing, and would keep the whole bitmap until then.
            pen.getImageData(0, 0, 1, 1);
        }
        bitmap.close();
        return canvas;
    });
    decoding = turn.catch(() => {});
    return turn;
}

/**
 * @param {HTMLElement} tile
 * @param {AbortSignal} signal
 */
async function fromThumbnail(tile, signal) {
    const found = thumbnail(await (await read(tile, signal, HEAD)).arrayBuffer());
    return found && draw(found.blob, found.orientation).catch(() => undefined);
}

/**
 * @param {HTMLElement} tile
 * @param {AbortSignal} signal
 */
async function fill(tile, signal) {
    const frame = one(tile, ".preview", HTMLElement);
    const type = frame.dataset.type ?? "";
    try {
        if (RARE.includes(type) && decodes.get(type) === false) throw new Undecodable();
        const quick = /^jpe?g$/.test(type) && Number(tile.dataset.size) > HEAD && (await fromThumbnail(tile, signal));
        frame.replaceChildren(quick || (await draw(await read(tile, signal))));
        decodes.set(type, true);
        finished.add(tile);
    } catch (error) {
        if (error instanceof Undecodable && !decodes.has(type)) decodes.set(type, false);
        if (error instanceof Refusal) finished.add(tile);
        else if (!signal.aborted) await new Promise((done) => setTimeout(done, RETRY));
    }
}

/** Ends the work for tiles that are out of sight, and starts the next. */
function schedule() {
    for (const tile of visible) if (!tile.isConnected) visible.delete(tile);
    for (const [tile, ending] of loading) if (!visible.has(tile)) ending.abort();
    for (const tile of finished) {
        if (visible.has(tile) || (tile.isConnected && finished.size <= visible.size + KEPT)) continue;
        tile.querySelector("canvas")?.remove();
        finished.delete(tile);
    }
    const waiting = tiles.filter((tile) => visible.has(tile) && !finished.has(tile) && !loading.has(tile));
    for (const tile of waiting.slice(0, LANES - loading.size)) {
        const ending = new AbortController();
        loading.set(tile, ending);
        fill(tile, ending.signal).then(() => {
            loading.delete(tile);
            schedule();
        });
    }
}

const observer = new IntersectionObserver(
    (changes) => {
        for (const { target, isIntersecting } of changes) visible[isIntersecting ? "add" : "delete"](/** @type {HTMLElement} */ (target));
        schedule();
    },
    { rootMargin: "200px" },
);

page.addEventListener("shown", () => {
    observer.disconnect();
    tiles = all(page, ".gallery [data-medium=picture]");
    for (const tile of tiles) observer.observe(tile);
    // A folder whose layout has changed keeps its entries, but not their previews.
    for (const set of [visible, finished]) for (const tile of set) if (!tile.querySelector(".preview")) set.delete(tile);
    schedule();
});
