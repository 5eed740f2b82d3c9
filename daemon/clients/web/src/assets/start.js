// Loads the page's scripts. One lost request, as when a phone changes its network, fails all of them, and a browser never retries that.

const RETRY_MILLISECONDS = 3000;
// A browser that is too old for the scripts fails with the same error, and no reload helps it.
const MOST_RETRIES = 10;

try {
    await import("./page.js");
    history.replaceState(null, "");
} catch (error) {
    // The history's state outlasts a reload, also in a browser that refuses storage.
    const retries = Number(history.state?.retries ?? 0);
    if (error instanceof TypeError && retries < MOST_RETRIES) {
        history.replaceState({ retries: retries + 1 }, "");
        setTimeout(() => location.reload(), RETRY_MILLISECONDS);
    }
    throw error;
}
