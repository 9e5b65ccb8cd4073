// Describes elements as data, and updates the document to match. Elements stay in place, so that they keep the focus
// while a live page changes. A string always becomes a text node.

/**
 * @typedef {{ tag: string, props: Record<string, unknown>, children: (View | string)[] }} View
 * @typedef {View | string | false | null | undefined} Child
 */

/** @type {WeakMap<Node, View>} */
const shown = new WeakMap();

/**
 * @param {string} selector A tag with its classes: `div.card`.
 * @param {Record<string, unknown>} props Attributes, and listeners such as `onclick`. An element with another `key` is
 *   replaced. `after` is called with the element when the document is complete.
 * @param {(Child | Child[])[]} children
 * @returns {View}
 */
export function h(selector, props = {}, ...children) {
  const [tag, ...classes] = selector.split(".");
  props.class = [...classes, props.class].filter(Boolean).join(" ") || undefined;
  // An empty text keeps the place of an absent child.
  return { tag, props, children: children.flat().map((child) => child || "") };
}

/** @param {Element} root @param {View} view */
export function render(root, view) {
  /** @type {(() => void)[]} */
  const later = [];
  fill(root, [view], later);
  for (const call of later) call();
}

/** @param {Element} parent @param {(View | string)[]} views @param {(() => void)[]} later */
function fill(parent, views, later) {
  const nodes = [...parent.childNodes];
  views.forEach((view, index) => {
    const old = nodes[index];
    const node = typeof view === "string" ? text(old, view) : element(old, view, later);
    if (!old) parent.append(node);
    else if (node !== old) old.replaceWith(node);
  });
  for (const node of nodes.slice(views.length)) node.remove();
}

/** @param {Node | undefined} old @param {string} data */
function text(old, data) {
  if (!(old instanceof Text)) return new Text(data);
  if (old.data !== data) old.data = data;
  return old;
}

/** @param {Node | undefined} old @param {View} view @param {(() => void)[]} later */
function element(old, view, later) {
  const last = old && shown.get(old);
  const fits = old instanceof Element && last?.tag === view.tag && last.props.key === view.props.key;
  const node = fits ? old : document.createElement(view.tag);
  const before = fits ? last.props : {};
  fill(node, view.children, later);
  for (const name in { ...before, ...view.props }) {
    const value = view.props[name];
    if (name === "after" && value instanceof Function) later.push(() => value(node));
    else if (value === before[name] || name === "key") continue;
    else if (name.startsWith("on") || name === "value" || name === "checked") Reflect.set(node, name, value ?? null);
    else if (value === undefined) node.removeAttribute(name);
    else node.setAttribute(name, String(value));
  }
  shown.set(node, view);
  return node;
}
