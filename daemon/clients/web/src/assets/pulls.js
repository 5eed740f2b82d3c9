// The time that an image's download has left, by its speed since this page first saw it.

import { page } from "./place.js";

/** @type {Map<string, { at: number, value: number }>} The first reading of each download that is shown. */
let first = new Map();

/** @param {number} seconds */
function inWords(seconds) {
    if (seconds < 50) return "Less than a minute left.";
    return seconds < 5400 ? `About ${Math.round(seconds / 60)} min left.` : `About ${Math.round(seconds / 3600)} hours left.`;
}

page.addEventListener("shown", () => {
    const [known, now] = [first, performance.now()];
    first = new Map();
    for (const meter of page.querySelectorAll("meter")) {
        const { dataset, value, max, nextElementSibling: note } = meter;
        if (!dataset.pull || !note) continue;
        const earlier = known.get(dataset.pull);
        const start = earlier && earlier.value <= value ? earlier : { at: now, value };
        first.set(dataset.pull, start);
        const seconds = ((max - value) * (now - start.at)) / (value - start.value) / 1000;
        note.textContent = value > start.value && value < max ? inWords(seconds) : "";
    }
});
