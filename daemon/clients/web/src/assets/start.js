// Loads the page's scripts. One lost request, as when a phone changes its network, fails all of them, and a browser never retries that.

const RETRY_MILLISECONDS = 3000;

import("./page.js").catch((error) => {
    if (error instanceof TypeError) setTimeout(() => location.reload(), RETRY_MILLISECONDS);
    throw error;
});
