// Elements from values, and a page that follows them. Text is always text: nothing here takes HTML.

export type Child = Node | string | number | null | undefined | false | Child[];
export type Attributes = Record<string, string | number | boolean | null | undefined>;

const SVG = "http://www.w3.org/2000/svg";
const SVG_TAGS = new Set(["svg", "path"]);

/** h("td.number", {title: "…"}, 12): the classes stand in the tag. */
export function h(tag: string, attributes: Attributes = {}, ...children: Child[]): Element {
  const [name = "div", ...classes] = tag.split(".");
  const element = SVG_TAGS.has(name) ? document.createElementNS(SVG, name) : document.createElement(name);
  if (classes.length > 0) element.setAttribute("class", classes.join(" "));
  for (const [key, value] of Object.entries(attributes)) {
    if (value === true) element.setAttribute(key, "");
    else if (value !== false && value !== null && value !== undefined) element.setAttribute(key, String(value));
  }
  add(element, children);
  return element;
}

function add(to: Element, children: Child[]): void {
  for (const child of children) {
    if (Array.isArray(child)) add(to, child);
    else if (child instanceof Node) to.append(child);
    else if (child !== null && child !== undefined && child !== false) to.append(String(child));
  }
}

/** A table that scrolls sideways by itself where the page is narrower, also by keyboard. */
export function table(label: string, titles: (string | Element)[], rows: Element[]): Element {
  return h("div.scroll", { tabindex: 0, role: "region", "aria-label": label, "data-key": label }, h("table", {},
    h("thead", {}, h("tr", {}, titles.map((title) => (typeof title === "string" ? h("th", { scope: "col" }, title) : title)))),
    h("tbody", {}, rows)));
}

/**
 * Makes the children of `parent` equal to `wanted` and keeps the elements that are there: focus, selection and scroll
 * positions outlive an update. What a person has typed into a field stays. An element with a `data-key` is the same
 * one wherever it stands.
 */
export function show(parent: Element, ...wanted: Child[]): void {
  const next = document.createElement("div");
  add(next, wanted);
  follow(parent, next);
}

const keyOf = (node: Node): string | null => (node instanceof Element ? node.getAttribute("data-key") : null);

function follow(present: Element, wanted: Element): void {
  const nodes = Array.from(wanted.childNodes);
  const wantedKeys = new Set(nodes.map(keyOf));
  const byKey = new Map<string, ChildNode>();
  for (const node of Array.from(present.childNodes)) {
    const key = keyOf(node);
    if (key === null) continue;
    // What is gone goes first, so that what stays need not move: an element that moves loses the focus.
    if (wantedKeys.has(key)) byKey.set(key, node);
    else node.remove();
  }
  nodes.forEach((node, i) => {
    const key = keyOf(node);
    const known = key === null ? undefined : byKey.get(key);
    if (known && known !== present.childNodes[i]) present.insertBefore(known, present.childNodes[i] ?? null);
    const there = present.childNodes[i];
    if (there === undefined) present.append(node);
    else if (keyOf(there) !== key) there.before(node);
    else if (there.nodeName !== node.nodeName) there.replaceWith(node);
    else if (there instanceof Element && node instanceof Element) {
      followAttributes(there, node);
      follow(there, node);
    } else if (there.textContent !== node.textContent) there.textContent = node.textContent;
  });
  while (present.childNodes.length > nodes.length) present.lastChild?.remove();
}

function followAttributes(present: Element, wanted: Element): void {
  for (const { name, value } of Array.from(wanted.attributes)) {
    if (present.getAttribute(name) !== value) present.setAttribute(name, value);
  }
  for (const { name } of Array.from(present.attributes)) {
    // A reader opens and closes <details>, not the page.
    if (!wanted.hasAttribute(name) && name !== "open") present.removeAttribute(name);
  }
}
