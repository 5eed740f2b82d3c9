// Covers the stand-ins of apps' icons with the real icons. An image's own request has no session, so icons are fetched and shown as data URLs.
// Unlike a blob's URL, a data URL never has the page's origin, even in a tab of its own.

import { all } from "./elements.js";
import { page } from "./place.js";
import { authorization } from "./requests.js";

/** How soon a missing icon is asked for again, in milliseconds. The app may have started by then. */
const RETRY = 15000;
/** From so many icons on, those that are not shown are forgotten. */
const MAX_KNOWN = 200;

/** @type {Map<string, string>} The data URL for each path; empty if there is no icon. */
const known = new Map();
/** @type {WeakMap<Element, HTMLImageElement>} A redraw removes a tile's image. The same element returns without flicker. */
const images = new WeakMap();
let isLoading = false;

const tiles = () => all(page, "[data-icon]");
const paths = () => tiles().map((tile) => tile.dataset.icon ?? "");

function paint() {
    for (const tile of tiles()) {
        const src = known.get(tile.dataset.icon ?? "");
        if (!src) continue;
        let image = images.get(tile);
        if (image?.src !== src) image = Object.assign(new Image(), { className: "own", alt: "", src });
        images.set(tile, image);
        if (image.parentNode !== tile) tile.append(image);
    }
}

/**
 * The data URL of an icon, or nothing. Rejects if the browser can't decode the icon.
 * @param {string} path
 */
async function load(path) {
    const answer = await fetch(path, { headers: { Authorization: authorization() } });
    const bytes = new Uint8Array(await answer.arrayBuffer());
    if (answer.status !== 200) return "";
    const data = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
    const src = `data:${answer.headers.get("Content-Type") ?? ""};base64,${data}`;
    await Object.assign(new Image(), { src }).decode();
    return src;
}

// One at a time: a search must not wait for one of the browser's six connections.
async function show() {
    paint();
    if (isLoading) return;
    isLoading = true;
    const next = () => paths().find((path) => !known.has(path));
    for (let path = next(); path; path = next()) {
        known.set(path, await load(path).catch(() => ""));
        paint();
    }
    isLoading = false;
}

page.addEventListener("shown", show);

setInterval(async () => {
    if (document.hidden || page.hidden || isLoading) return;
    const shown = new Set(paths());
    for (const [path, src] of known) {
        const isSurplus = known.size > MAX_KNOWN && !shown.has(path);
        if (isSurplus || (!src && path.startsWith("/apps/"))) known.delete(path);
    }
    await show();
}, RETRY);
