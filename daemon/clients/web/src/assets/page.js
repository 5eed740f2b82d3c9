// Signs in, and long-polls the place that the board renders.

import "./files.js";
import "./forms.js";
import "./glide.js";
import "./icons.js";
import "./notes.js";
import "./previews.js";
import "./pulls.js";
import "./selection.js";
import "./trust.js";
import "./unpack.js";
import "./viewer.js";
import { closest, one } from "./elements.js";
import { address, isBusy, leave, page, show } from "./place.js";
import { Refusal, SESSION, ask, reason } from "./requests.js";

/** Longer than the board waits for a change, in seconds. */
const TIMEOUT = 12;
const ENDED = "Your session has ended.";

const entrance = one(document, "#entrance", HTMLElement);
const signIn = one(entrance, "form", HTMLFormElement);
const password = one(entrance, "[type=password]", HTMLInputElement);
const refusal = one(document, "#refusal", HTMLElement);
const lost = one(document, "#lost", HTMLElement);
const zone = Intl.DateTimeFormat().resolvedOptions().timeZone;

/** The current poll. Aborting it starts the next at once. */
let poll = new AbortController();
/** Counts sign-ins, so that responses for an earlier session are ignored. */
let turn = 0;
/** @type {Date | undefined} The time of the board's last answer. */
let heard;

/** Shows the cluster while the session is valid. */
async function follow() {
    const own = (turn += 1);
    const isSignedIn = () => own === turn && localStorage.getItem(SESSION) !== null;
    let [seen, seconds] = ["", 1];
    while (isSignedIn()) {
        if (document.hidden) await new Promise((done) => document.addEventListener("visibilitychange", done, { once: true }));
        if (poll.signal.aborted) seen = "";
        const { signal } = (poll = new AbortController());
        try {
            const at = address();
            const answer = await ask(`/view?${new URLSearchParams({ at, zone })}`, { headers: { "If-None-Match": seen }, signal: limit(signal) });
            const text = await answer.text();
            if (!isSignedIn() || signal.aborted) continue;
            if (answer.status === 401) {
                localStorage.removeItem(SESSION);
                break;
            }
            if (answer.status === 200) show(text, at);
            else if (answer.status !== 304) throw new Refusal(text);
            [seen, seconds, heard] = [answer.headers.get("ETag") ?? "", 1, new Date()];
            // The board was updated and serves new assets.
            const edition = answer.headers.get("Page-Edition");
            if (edition && edition !== document.documentElement.dataset.edition && !isBusy()) location.reload();
            disconnect("");
        } catch (error) {
            // With a known ETag, the board would not respond until something changes.
            seen = "";
            if (!isSignedIn() || signal.aborted) continue;
            disconnect(`${reason(error)} ${outdate()}Trying again …`);
            await new Promise((done) => {
                setTimeout(done, seconds * 1000);
                signal.addEventListener("abort", done);
            });
            seconds = Math.min(seconds * 2, 8);
        }
    }
    if (own === turn) enter(ENDED);
}

/**
 * A signal that is also aborted after the timeout. Older phones have neither AbortSignal.timeout nor AbortSignal.any.
 * @param {AbortSignal} signal
 */
function limit(signal) {
    const request = new AbortController();
    signal.addEventListener("abort", () => request.abort());
    // Second by second: the time for which a busy tab could not read the answer is not the board's fault.
    const countDown = (/** @type {number} */ left) => {
        if (left > 0) setTimeout(countDown, 1000, left - 1);
        else request.abort();
    };
    countDown(TIMEOUT);
    return request.signal;
}

/**
 * Shows why the page is not being updated, or clears that warning.
 * @param {string} why
 */
function disconnect(why) {
    document.body.classList.toggle("stale", Boolean(why) && !page.hidden);
    if (lost.textContent !== why) lost.textContent = why;
    lost.hidden = !why;
}

/** Replaces the summary, and returns how old the rest of the page is. */
function outdate() {
    if (page.hidden || !heard) return "";
    page.querySelector(".top .state")?.replaceChildren("State unknown");
    return `Last updated ${heard.toLocaleString([], { dateStyle: "medium", timeStyle: "short" })}. `;
}

/**
 * Asks for the password.
 * @param {string} why Why the previous session ended; empty if the user signed out.
 */
function enter(why) {
    turn += 1;
    poll.abort();
    leave(Boolean(why));
    disconnect(why);
    entrance.hidden = false;
    password.focus();
}

signIn.addEventListener("submit", async (event) => {
    event.preventDefault();
    const button = one(signIn, "button", HTMLButtonElement);
    button.disabled = true;
    try {
        const answer = await fetch("/login", { method: "POST", body: new URLSearchParams({ password: password.value }) });
        const text = await answer.text();
        if (!answer.ok) throw new Refusal(text);
        localStorage.setItem(SESSION, text);
        signIn.reset();
        refusal.hidden = entrance.hidden = true;
        follow();
    } catch (error) {
        refusal.textContent = reason(error);
        refusal.hidden = false;
        password.select();
    } finally {
        button.disabled = false;
    }
});

// Phones lose their connections while they sleep, and don't always notice.
document.addEventListener("visibilitychange", () => poll.abort());
for (const name of ["online", "hashchange", "refresh"]) addEventListener(name, () => poll.abort());

page.addEventListener("click", (event) => {
    if (!closest(event, "[data-act=sign-out]")) return;
    localStorage.removeItem(SESSION);
    enter("");
});

// Another window has signed out, or was the first to learn that the session has ended.
addEventListener("storage", ({ key, newValue }) => {
    if (key === SESSION && !newValue && !page.hidden) enter(ENDED);
});

document.querySelector("#encrypt")?.toggleAttribute("hidden", location.protocol === "https:" || location.hostname === "localhost");

if (localStorage.getItem(SESSION)) follow();
else enter("");
