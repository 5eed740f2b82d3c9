// Bringing elements up to date with what the board renders.

/** Attributes that belong to the browser and the scripts once an element is shown. */
const OWN = ["open", "hidden", "disabled", "aria-invalid", "data-edited"];

/**
 * An attribute, since the properties of a form are shadowed by fields of the same name.
 * @param {Node} node
 * @param {string} name
 */
function attribute(node, name) {
    return node instanceof Element ? node.getAttribute(name) : null;
}

/**
 * True if one node may become like the other. A button that has the focus must not suddenly do something else.
 * @param {Node} one
 * @param {Node} other
 */
function fits(one, other) {
    const same = one.nodeName === "BUTTON" ? ["id", "value"] : ["id"];
    return one.nodeName === other.nodeName && same.every((name) => attribute(one, name) === attribute(other, name));
}

/**
 * Removes a node, and returns the next. A message at a field stays until the user types there.
 * @param {ChildNode} node
 */
function drop(node) {
    const next = node.nextSibling;
    if (attribute(node, "data-said") === null) node.remove();
    return next;
}

/**
 * Makes one element like another, and touches nothing else: focus, open details and typed text stay. So does all within `data-own`.
 * @param {Element} old
 * @param {Element} fresh
 */
export function morph(old, fresh) {
    if (fresh.hasAttribute("data-own")) return;
    for (const name of new Set([...old.getAttributeNames(), ...fresh.getAttributeNames()])) {
        const value = fresh.getAttribute(name);
        if (OWN.includes(name) || value === old.getAttribute(name)) continue;
        if (value === null) old.removeAttribute(name);
        else old.setAttribute(name, value);
    }
    /** @type {ChildNode | null} */
    let at = old.firstChild;
    const children = [...fresh.childNodes];
    for (const [number, child] of children.entries()) {
        // Remove first: otherwise all later nodes would be replaced, even a log that is being followed.
        const isWanted = (/** @type {Node} */ node) => children.some((one, index) => index >= number && fits(one, node));
        while (at && !isWanted(at)) at = drop(at);
        const id = attribute(child, "id");
        const known = id ? [...old.children].find((one) => attribute(one, "id") === id) : null;
        if (known && known !== at) at = old.insertBefore(known, at);
        if (!at || !fits(at, child) || attribute(at, "data-said") !== null) {
            old.insertBefore(child, at);
            continue;
        }
        if (at instanceof Element && child instanceof Element) morph(at, child);
        // Screen readers announce a text that is set, even if it is the same.
        else if (at.nodeValue !== child.nodeValue) at.nodeValue = child.nodeValue;
        at = at.nextSibling;
    }
    while (at) at = drop(at);
}
