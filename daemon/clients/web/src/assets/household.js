// Keeps the household's tiles current. The page also works without this script.

const REFRESH_MS = 5000;
const main = document.querySelector("main");
let known = main?.innerHTML;

/**
 * Opens an app by HTTPS if this device trusts the cluster's authority. The proxy answers the probe itself, so no app wakes.
 * @param {HTMLAnchorElement} link
 */
async function preferHttps(link) {
    if (!link.dataset.probe) return;
    await fetch(link.dataset.probe, { mode: "no-cors" });
    link.protocol = "https:";
}

/** @param {HTMLImageElement} image An app's own icon, which stays hidden if it is missing or broken. */
async function reveal(image) {
    await image.decode();
    image.hidden = false;
}

function enhance() {
    const links = [...document.querySelectorAll("a")].map(preferHttps);
    void Promise.allSettled([...links, ...[...document.images].map(reveal)]);
}

function greet() {
    const hour = new Date().getHours();
    const daytime = hour < 4 || hour >= 18 ? "evening" : hour < 12 ? "morning" : "afternoon";
    document.querySelector("header p")?.replaceChildren(`Good ${daytime}`);
}

async function refresh() {
    const answer = await fetch(location.href, { redirect: "manual", signal: AbortSignal.timeout(REFRESH_MS) });
    const fresh = new DOMParser().parseFromString(await answer.text(), "text/html").querySelector("#tiles");
    if (!fresh || fresh.innerHTML === known) return;
    known = fresh.innerHTML;
    main?.replaceChildren(...[...fresh.children].map((child) => document.importNode(child, true)));
    enhance();
}

greet();
enhance();
setInterval(() => {
    if (document.hidden) return;
    greet();
    // While no board answers, the last tiles stay.
    void Promise.allSettled([refresh()]);
}, REFRESH_MS);
