// Authenticated requests to the board.
//
// The session is in localStorage and not in a cookie: cookies know no ports, so every service on the same board would get it.

/** The session's name in localStorage. */
export const SESSION = "session";

/** The value of the header Authorization. */
export function authorization() {
    return `Bearer ${localStorage.getItem(SESSION) ?? ""}`;
}

/**
 * @param {string} path
 * @param {RequestInit} options
 */
export function ask(path, options = {}) {
    const headers = { ...options.headers, Authorization: authorization() };
    return fetch(path, { ...options, headers, cache: "no-store" });
}

/** An error with the board's own message. */
export class Refusal extends Error {}

/**
 * The message for a failed request.
 * @param {unknown} error
 */
export function reason(error) {
    return error instanceof Refusal ? error.message : "This board does not answer.";
}
