// Bringing elements up to date with what the board renders.

/** Attributes that only the browser sets, and this page's scripts: the board knows nothing of them. */
const OWN = ["open", "disabled", "aria-invalid"];

/** True if one node may become like the other. A button that has the focus must not do something else all of a sudden. */
function fits(one, other) {
    const isSame = one.nodeName === other.nodeName && (one.id ?? "") === (other.id ?? "");
    return isSame && (one.nodeName !== "BUTTON" || one.value === other.value);
}

/** Removes what the board shows no more. What was said at a field stays until somebody types there. */
function drop(node) {
    if (!node.dataset?.said) node.remove();
}

/** Makes one element like another, and touches nothing else: focus, what is open and what was typed stay. */
export function morph(old, fresh) {
    for (const { name, value } of fresh.attributes) {
        if (old.getAttribute(name) !== value) old.setAttribute(name, value);
    }
    for (const { name } of [...old.attributes]) {
        if (!fresh.hasAttribute(name) && !OWN.includes(name)) old.removeAttribute(name);
    }
    let at = old.firstChild;
    const children = [...fresh.childNodes];
    for (const [number, child] of children.entries()) {
        // What is gone goes first: otherwise all behind it would be made anew, also a log that is being followed.
        while (at && !children.slice(number).some((one) => fits(one, at))) {
            const gone = at;
            at = at.nextSibling;
            drop(gone);
        }
        const known = child.id ? [...old.children].find((one) => one.id === child.id) : null;
        if (known && known !== at) {
            old.insertBefore(known, at);
            at = known;
        }
        if (at && fits(at, child)) {
            if (at.nodeType !== Node.ELEMENT_NODE) {
                // Screen readers read out what is set, even if it is the same.
                if (at.nodeValue !== child.nodeValue) at.nodeValue = child.nodeValue;
            } else if (!at.dataset.log) morph(at, child);
            at = at.nextSibling;
        } else {
            old.insertBefore(child, at);
        }
    }
    while (at) {
        const next = at.nextSibling;
        drop(at);
        at = next;
    }
}
