// Signs in, shows the overview that the board renders, and long-polls for changes.

import "/forms.js";
import { morph } from "/morph.js";
import { isBusy, leave, refresh, reopen } from "/panel.js";
import { Refusal, SESSION, ask, limit, pause, reason, retry } from "/requests.js";

const page = document.querySelector("#page");
const entrance = document.querySelector("#entrance");
const refusal = document.querySelector("#refusal");
/** The connection warnings: on the page, and in the panel that may cover it. */
const lost = document.querySelectorAll(".lost");
/** Aborts the current long poll. */
let hangUp = () => undefined;
/** Counts sign-ins, so that responses for an earlier session are ignored. */
let turn = 0;
/** The time of the board's last answer. */
let heard;

/** Shows the cluster while the session is valid. */
async function follow() {
    const own = (turn += 1);
    const signedIn = () => own === turn && localStorage.getItem(SESSION);
    let ended = "";
    let seen = "";
    let seconds = 1;
    while (signedIn()) {
        await visible();
        const request = new AbortController();
        let isGivenUp = false;
        hangUp = () => {
            isGivenUp = true;
            request.abort();
        };
        try {
            const answer = await ask("/view", { headers: { "If-None-Match": seen }, signal: limit(request) });
            const text = await answer.text();
            if (!signedIn()) break;
            if (answer.status === 401) {
                localStorage.removeItem(SESSION);
                ended = "Your session has ended.";
            } else if (answer.status === 200) {
                seen = answer.headers.get("ETag");
                show(text);
                refresh();
            } else if (answer.status !== 304) {
                throw new Refusal(text);
            }
            const edition = answer.headers.get("Page-Edition");
            // The board was updated and serves new assets.
            if (edition && edition !== document.documentElement.dataset.edition && !isBusy()) location.reload();
            disconnect();
            heard = new Date();
            seconds = 1;
        } catch (error) {
            if (!signedIn()) break;
            // With a known ETag, the board would not respond until something changes.
            seen = "";
            // The page was hidden or shown again.
            if (isGivenUp) continue;
            disconnect(`${reason(error)} ${outdate()}Trying again …`);
            await pause(seconds);
            seconds = Math.min(seconds * 2, 8);
        }
    }
    if (own === turn) enter(ended);
}

/** Shows why the page is not being updated, or clears that warning. */
function disconnect(why = "") {
    document.body.classList.toggle("stale", Boolean(why) && !page.hidden);
    for (const one of lost) {
        if (one.textContent !== why) one.textContent = why;
        one.hidden = !why;
    }
}

/** Replaces the summary, and returns how old the rest of the page is. */
function outdate() {
    if (page.hidden || !heard) return "";
    page.querySelector(".top .state")?.replaceChildren("State unknown");
    return `Last updated ${heard.toLocaleString([], { dateStyle: "medium", timeStyle: "short" })}. `;
}

/** Waits until the page is visible. */
function visible() {
    if (!document.hidden) return undefined;
    return new Promise((done) => document.addEventListener("visibilitychange", done, { once: true }));
}

/** Asks for the password. `why`: why the previous session ended, unless the user signed out. */
function enter(why = "") {
    turn += 1;
    leave(Boolean(why));
    page.hidden = true;
    disconnect(why);
    page.replaceChildren();
    entrance.hidden = false;
    entrance.password.focus();
}

function show(html) {
    const fresh = page.cloneNode(false);
    fresh.innerHTML = html;
    fresh.hidden = false;
    const first = page.hidden;
    morph(page, fresh);
    entrance.hidden = true;
    if (!first) return;
    page.focus({ preventScroll: true });
    reopen();
}

entrance.addEventListener("submit", async (event) => {
    event.preventDefault();
    const button = entrance.querySelector("button");
    button.disabled = true;
    try {
        const answer = await fetch("/login", { method: "POST", body: new URLSearchParams(new FormData(entrance)) });
        const text = await answer.text();
        if (!answer.ok) throw new Refusal(text);
        localStorage.setItem(SESSION, text);
        refusal.hidden = true;
        entrance.reset();
        // Loading the overview may take a while.
        entrance.hidden = true;
        follow();
    } catch (error) {
        refusal.textContent = reason(error);
        refusal.hidden = false;
        entrance.password.select();
    } finally {
        button.disabled = false;
    }
});

/** Reconnects. Phones lose their connections while they sleep, and don't always notice. */
function wake() {
    retry();
    hangUp();
}

document.addEventListener("visibilitychange", wake);
addEventListener("online", wake);

document.addEventListener("click", ({ target }) => {
    if (!target.closest("[data-act=sign-out]")) return;
    localStorage.removeItem(SESSION);
    enter();
});

// Another window has signed out, or was the first to learn that the session has ended.
addEventListener("storage", ({ key, newValue }) => {
    if (key === SESSION && !newValue && !page.hidden) enter("Your session has ended.");
});

const encrypt = document.querySelector("#encrypt");
if (encrypt) encrypt.hidden = location.protocol === "https:" || location.hostname === "localhost";

if (localStorage.getItem(SESSION)) follow();
else enter();
