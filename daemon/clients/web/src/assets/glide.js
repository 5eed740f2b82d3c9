// Lets an app's icon fly from its old board to its new board.

import { all } from "./elements.js";
import { page } from "./place.js";

const FLIGHT = { duration: 1400, easing: "ease-in-out" };

/** @typedef {{ icon: HTMLElement, board: HTMLElement, x: number, y: number }} Seat An icon, and its position within its board. */

/** @type {Map<string, Seat[]>} Each app's last seats. They outlast a failover's moment in which the app runs nowhere. */
const last = new Map();

function seatsByApp() {
    /** @type {Map<string, Seat[]>} */
    const seats = new Map();
    for (const board of all(page, "#cluster [data-board]")) {
        const origin = board.getBoundingClientRect();
        for (const icon of all(board, "[data-app]:not(.arriving)")) {
            const [app, { x, y }] = [icon.dataset.app ?? "", icon.getBoundingClientRect()];
            seats.set(app, [...(seats.get(app) ?? []), { icon, board, x: x - origin.x, y: y - origin.y }]);
        }
    }
    return seats;
}

/**
 * @param {Seat} from
 * @param {Seat} to
 */
function fly(from, to) {
    const [start, end] = [from.board.getBoundingClientRect(), to.icon.getBoundingClientRect()];
    const [x, y] = [start.x + from.x - end.x, start.y + from.y - end.y];
    to.icon.animate({ transform: [`translate(${x}px, ${y}px)`, `translate(${x / 2}px, ${y / 2 - end.height}px) scale(1.4)`, "none"] }, FLIGHT);
    // The icon must pass over the other boards.
    to.board.animate({ zIndex: [2, 2] }, FLIGHT);
}

/**
 * The seats on boards that have none of the other seats.
 * @param {Seat[]} seats
 * @param {Seat[]} others
 */
function without(seats, others) {
    return seats.filter(({ board }) => others.every((other) => other.board !== board));
}

page.addEventListener("shown", () => {
    if (!page.querySelector("#cluster") || matchMedia("(prefers-reduced-motion: reduce)").matches) last.clear();
    for (const [app, seats] of seatsByApp()) {
        const before = last.get(app) ?? [];
        const from = without(before, seats)[0] ?? before[0];
        if (from?.board.isConnected) for (const to of without(seats, before)) fly(from, to);
        last.set(app, seats);
    }
});
