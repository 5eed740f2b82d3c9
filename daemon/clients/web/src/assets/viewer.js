// Shows a folder's pictures and videos one at a time.

import { all, closest, one } from "./elements.js";
import { Undecodable, load, pathOf, read } from "./pictures.js";
import { page } from "./place.js";
import { Refusal, ask, reason } from "./requests.js";

/** The shortest swipe, in pixels. */
const SWIPE = 50;

/** @type {{ entry: HTMLElement, at: number, dialog: HTMLDialogElement, ending: AbortController } | undefined} */
let current;
/** @type {{ hash: string, step: number } | undefined} The page of the folder on which the viewer opens again. */
let turning;
/** @type {Map<string, string>} The page before each page that was seen. A listing only names the next. */
const earlier = new Map();
/** @type {Touch | undefined} */
let touch;

const media = () => all(page, "#entries [data-medium]");
const note = (/** @type {string} */ textContent) => Object.assign(document.createElement("p"), { textContent, role: "status" });
const pageAt = (/** @type {number} */ step) => (step > 0 ? page.querySelector("#entries ~ #next")?.getAttribute("href") : earlier.get(location.hash));

/**
 * A link to a file that needs no session.
 * @param {HTMLElement} entry
 * @param {"play" | "download"} act
 */
async function ticket(entry, act) {
    const body = new URLSearchParams({ act, volume: entry.parentElement?.dataset.volume ?? "", path: decodeURIComponent(pathOf(entry)) });
    const answer = await ask("/act/files", { method: "POST", body });
    if (!answer.ok) throw new Refusal(await answer.text());
    return answer.headers.get("Bramble-Download") ?? "";
}

/**
 * @param {HTMLElement} entry
 * @param {AbortSignal} signal
 */
async function player(entry, signal, currentTime = 0) {
    const src = await ticket(entry, "play");
    if (signal.aborted) throw signal.reason;
    const video = Object.assign(document.createElement("video"), { src, controls: true, autoplay: true, playsInline: true, currentTime });
    video.onerror = async () => {
        // The ticket expires during a long video.
        const resumed = video.currentTime === currentTime ? Promise.reject(new Undecodable()) : player(entry, signal, video.currentTime);
        video.replaceWith(await resumed.catch((error) => note(reason(error))));
    };
    // A video that is only removed keeps its connection.
    signal.addEventListener("abort", () => {
        video.removeAttribute("src");
        video.load();
    });
    return video;
}

/** @param {HTMLElement} entry */
async function open(entry) {
    current?.ending.abort();
    const [dialog, entries, link] = [one(page, "#viewer", HTMLDialogElement), media(), one(entry, "a", HTMLAnchorElement)];
    current = { entry, at: entries.indexOf(entry), dialog, ending: new AbortController() };
    const [stage, { signal }] = [one(dialog, ".stage", HTMLElement), current.ending];
    one(dialog, ".caption p", HTMLElement).textContent = link.textContent;
    one(dialog, "a", HTMLAnchorElement).href = link.href;
    for (const button of all(dialog, "[data-step]")) {
        const step = Number(button.dataset.step);
        button.hidden = !entries[current.at + step] && !pageAt(step);
    }
    stage.replaceChildren(note("Loading …"));
    dialog.onclose = () => dialog.open || current?.dialog !== dialog || close();
    if (!dialog.open) dialog.showModal();
    const picture = async () => Object.assign(await load(await read(entry, signal)), { alt: link.textContent });
    const content = await (entry.dataset.medium === "video" ? player(entry, signal) : picture()).catch((error) => note(reason(error)));
    if (!signal.aborted) stage.replaceChildren(content);
}

function close() {
    if (!current) return;
    const { entry, dialog, ending } = current;
    current = undefined;
    ending.abort();
    dialog.close();
    dialog.querySelector(".stage")?.replaceChildren();
    entry.querySelector("a")?.focus();
}

/** @param {number} step 1 or -1. */
function move(step) {
    if (!current) return;
    const entries = media();
    // The successor of a deleted file has taken its position.
    const at = current.entry.isConnected ? entries.indexOf(current.entry) + step : current.at + Math.min(step, 0);
    const hash = pageAt(step);
    if (entries[at]) open(entries[at]);
    else if (hash) [turning, location.hash] = [{ hash, step }, hash];
}

/** @param {NonNullable<typeof current>} shown */
async function download({ entry, dialog }) {
    try {
        Object.assign(document.createElement("a"), { href: await ticket(entry, "download"), download: "" }).click();
    } catch (error) {
        dialog.querySelector(".stage")?.replaceChildren(note(reason(error)));
    }
}

page.addEventListener("click", (event) => {
    const [entry, button] = [closest(event, "a") && closest(event, "[data-medium]"), closest(event, "#viewer :is(button, a)")];
    if (entry && !event.shiftKey && !event.ctrlKey && !event.metaKey) {
        event.preventDefault();
        open(entry);
    } else if (button?.dataset.step) move(Number(button.dataset.step));
    else if (button?.dataset.act === "save" && current) download(current);
    else if (button) close();
});

document.addEventListener("keydown", (event) => {
    const step = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (step && !event.altKey && !closest(event, "video")) move(step);
});

// Two fingers zoom, and one finger moves a zoomed picture or a video's slider.
page.addEventListener("touchstart", (event) => (touch = event.touches.length === 1 && !closest(event, "video") ? event.touches[0] : undefined), { passive: true });
page.addEventListener("touchend", ({ changedTouches: [end] }) => {
    if (!touch || (visualViewport?.scale ?? 1) > 1.01) return;
    const [across, down] = [touch.clientX - end.clientX, touch.clientY - end.clientY];
    if (Math.abs(across) > Math.max(SWIPE, Math.abs(down))) move(Math.sign(across));
});

addEventListener("hashchange", close);

page.addEventListener("shown", () => {
    if (!current?.dialog.isConnected) close();
    const next = pageAt(1);
    if (next) earlier.set(next, location.hash);
    if (turning?.hash === location.hash && !page.querySelector("#entries")) return;
    const entry = turning?.hash === location.hash && media().at(Math.min(turning.step, 0));
    turning = undefined;
    if (entry) open(entry);
});
