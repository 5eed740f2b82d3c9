// Finds out whether this browser trusts the certificates of local names. Until it does, links to them use HTTP, so that Open opens.

import { all } from "./elements.js";
import { page } from "./place.js";

/** `PROBE_PATH` of the proxy. */
const PROBE = "/.well-known/bramble/probe";
const LOCAL = /^https:\/\/[^/:]+\.(local|internal)\/$/;
/** Between two probes, in milliseconds. */
const INTERVAL = 10_000;
/** The name in localStorage of the note that this browser has trusted the cluster. Blocking HTTPS must not send it back to HTTP. */
const HAS_TRUSTED = "has-trusted";
/** @type {[RegExp, string][]} The ID of the steps for each device. An iPad calls itself a Mac. */
const DEVICES = [
    [/iPhone|iPad|Macintosh.* touch$/, "ios"],
    [/Android/, "android"],
    [/Firefox/, "firefox"],
    [/Macintosh/, "mac"],
    [/Windows/, "windows"],
    [/./, "linux"],
];

/** @type {boolean | undefined} Unknown while the name does not answer at all. */
let isTrusted;
/** The route that is probed. */
let route = "";
let isProbing = false;

/** @param {string} url */
function answers(url) {
    const request = fetch(new URL(PROBE, url), { mode: "no-cors", cache: "no-store", credentials: "omit" });
    return request.then(
        () => true,
        () => false,
    );
}

/** @param {string} url */
function plain(url) {
    return url.replace("https:", "http:");
}

async function probe() {
    if (!route || isTrusted || isProbing || document.hidden) return;
    isProbing = true;
    // A page that came by HTTPS may not ask by HTTP.
    if (await answers(route)) isTrusted = true;
    else if (location.protocol === "https:" || (await answers(plain(route)))) isTrusted = false;
    if (isTrusted) localStorage.setItem(HAS_TRUSTED, "1");
    isProbing = false;
    apply();
}

function apply() {
    const usesHttp = isTrusted === false && location.protocol === "http:" && !localStorage.getItem(HAS_TRUSTED);
    const links = [...page.querySelectorAll("a")].filter(({ href }) => LOCAL.test(href.replace("http:", "https:")));
    for (const link of links) {
        if (usesHttp && LOCAL.test(link.href) && !link.hasAttribute("data-encrypted")) Object.assign(link, { href: plain(link.href) }).dataset.plain = "";
        else if (!usesHttp && link.hasAttribute("data-plain")) link.href = link.href.replace("http:", "https:");
    }
    page.querySelector("#untrusted")?.toggleAttribute("hidden", isTrusted !== false);
    page.querySelector("#trusted")?.toggleAttribute("hidden", !isTrusted);
}

page.addEventListener("shown", () => {
    const known = route;
    route = [...page.querySelectorAll("a")].find(({ href }) => LOCAL.test(href))?.href ?? route;
    apply();
    if (!known) probe();
    const agent = navigator.userAgent + (navigator.maxTouchPoints > 1 ? " touch" : "");
    const steps = all(page, "[id^=device-]");
    const own = `device-${DEVICES.find(([pattern]) => pattern.test(agent))?.[1]}`;
    if (!steps.some((one) => one.hasAttribute("open"))) steps.find(({ id }) => id === own)?.setAttribute("open", "");
});
addEventListener("focus", probe);
setInterval(probe, INTERVAL);
