// Requests to the board, as whoever has signed in.
//
// The session is in localStorage and not in a cookie: cookies know no ports, so every service on the same board would get it.

/** The session's name in localStorage. */
export const SESSION = "session";
/** Longer than the board waits for a change, in milliseconds. */
const PATIENCE = 12_000;

/** Ends the pause before the next attempt to reach the board. */
export let retry = () => undefined;

/** Waits before the next attempt to reach the board. */
export function pause(seconds) {
    return new Promise((done) => setTimeout((retry = done), seconds * 1000));
}

/** The header that says who asks. */
export function authorization() {
    return `Bearer ${localStorage.getItem(SESSION) ?? ""}`;
}

/** Asks the board. */
export function ask(path, options = {}) {
    const headers = { ...options.headers, Authorization: authorization() };
    return fetch(path, { ...options, headers, cache: "no-store" });
}

/** Breaks a request off that takes too long. Older phones have no AbortSignal.timeout. */
export function limit(request) {
    setTimeout(() => request.abort(), PATIENCE);
    return request.signal;
}

/** A board's own words for what it does not do. */
export class Refusal extends Error {}

/** Why there is no answer, or not the one that was asked for. */
export function reason(error) {
    return error instanceof Refusal ? error.message : "This board does not answer.";
}
