// The part of the DOM that h() uses, so that tests of components need no npm package.

class Element {
  attributes = {};
  children = [];

  constructor(tag) { this.tag = tag; }
  setAttribute(name, value) { this.attributes[name] = value; }
  append(child) { this.children.push(child); }
  toString() { return this.children.join(""); }

  /** The descendants with this tag. */
  all(tag) {
    return this.children.filter((one) => one instanceof Element).flatMap((one) => (one.tag === tag ? [one] : one.all(tag)));
  }
}

globalThis.Node = Element;
globalThis.document = { createElement: (tag) => new Element(tag) };

/** The texts of the cells of all table bodies, row by row. */
export const rowsOf = (element) => element.all("tbody").flatMap((body) => body.children).map((row) => row.children.map(String));
