// Typed access to elements.

/**
 * The element that the markup is known to have.
 * @template {Element} T
 * @param {ParentNode} root
 * @param {string} selector
 * @param {new () => T} type
 */
export function one(root, selector, type) {
    const found = root.querySelector(selector);
    if (!(found instanceof type)) throw new TypeError(`${selector} is missing`);
    return found;
}

/**
 * @param {ParentNode} root
 * @param {string} selector
 */
export function all(root, selector) {
    return [...root.querySelectorAll(selector)].filter((found) => found instanceof HTMLElement);
}

/**
 * The target of an event, or its nearest ancestor, that matches a selector.
 * @param {Event} event
 * @param {string} selector
 */
export function closest({ target }, selector) {
    const found = target instanceof Element ? target.closest(selector) : null;
    return found instanceof HTMLElement ? found : null;
}

/**
 * The visible fields of a form.
 * @param {ParentNode} form
 */
export function fieldsOf(form) {
    const fields = [...form.querySelectorAll("input:not([type=hidden], [type=file]), textarea, select")];
    return /** @type {(HTMLInputElement | HTMLTextAreaElement | HTMLSelectElement)[]} */ (fields);
}

/**
 * Has the browser save a file.
 * @param {string} name
 * @param {Blob} content
 */
export function save(name, content) {
    const href = URL.createObjectURL(content);
    Object.assign(document.createElement("a"), { href, download: name }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60_000);
}
