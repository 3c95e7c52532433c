// The program's own page in jsdom: everything of a browser but its layout. jsdom lacks modal dialogs, modules and fetch;
// they are added here, the last one as Node has it. No element gets a size, so the charts stay empty.

import assert from "node:assert/strict";

import { configure, getQueriesForElement, waitFor } from "@testing-library/dom";
import axe from "axe-core";
import { JSDOM, VirtualConsole } from "jsdom";

// Without the whole page after it.
configure({ getElementError: (message) => new Error(message) });

const PATIENCE = { timeout: 60_000, interval: 50 };

function addDialogs({ HTMLDialogElement, Event }) {
  HTMLDialogElement.prototype.showModal = function showModal() {
    if (this.open) throw new Error("the dialog is open already");
    this.open = true;
  };
  HTMLDialogElement.prototype.close = function close() {
    if (!this.open) return;
    this.open = false;
    this.dispatchEvent(new Event("close"));
  };
}

/** Whatever axe objects to. It cannot judge colours without a layout: palette.test.js does. */
export async function violations(document) {
  const { window } = document.defaultView;
  if (!window.axe) window.eval(axe.source);
  const found = await window.axe.run(document, { rules: { "color-contrast": { enabled: false } } });
  // An array of our own: the window's are of another class.
  return Array.from(found.violations, (one) => `${one.id}: ${one.nodes.map((node) => node.html).join(" ")}`);
}

export class Browser {
  /** Opens the page that `address` serves; `token` is what its reader has typed before. */
  static async open(address, { path = "", token = null } = {}) {
    const wrong = [];
    const virtualConsole = new VirtualConsole().on("jsdomError", (error) => wrong.push(error));
    const html = await (await fetch(address)).text();
    const { window } = new JSDOM(html, { url: `${address}/${path}`, runScripts: "outside-only", pretendToBeVisual: true, virtualConsole });
    addDialogs(window);
    const end = new AbortController();
    Object.assign(window, {
      AbortSignal, Headers, Request, Response, scrollTo: () => {},
      matchMedia: () => new window.EventTarget(),
      ResizeObserver: class { observe() {} disconnect() {} },
      fetch: (request) => fetch(request, { signal: AbortSignal.any([end.signal, request.signal]) }),
    });
    if (token) window.sessionStorage.setItem("penumbra.token", token);
    const script = await (await fetch(`${address}/app.js`)).text();
    window.eval(`(() => { "use strict"; ${script}\n})()`);
    return new Browser(window, end, wrong);
  }

  constructor(window, end, wrong) {
    Object.assign(this, { window, end, wrong, document: window.document, body: window.document.body });
    this.page = getQueriesForElement(this.body);
  }

  /** Waits until `look` throws nothing, and returns what it does. */
  eventually(look) {
    return waitFor(look, { container: this.body, ...PATIENCE });
  }

  /** Unfolds the page's other commands, if it has some. */
  button(name) {
    return this.eventually(() => {
      // Each change of the page repeats this function, so it must not change the page again.
      const folded = this.page.queryByText("Other commands")?.parentElement;
      if (folded?.open === false) folded.open = true;
      return this.page.getByRole("button", { name });
    });
  }

  text(text) {
    return this.eventually(() => this.page.getByText(text));
  }

  async press(name) {
    (await this.button(name)).click();
  }

  async follow(name) {
    (await this.eventually(() => this.page.getByRole("link", { name }))).click();
  }

  async fill(label, value) {
    const field = await this.eventually(() => this.page.getByLabelText(label));
    field.value = value;
    field.dispatchEvent(new this.window.Event("input", { bubbles: true }));
    return field;
  }

  /** Answers the dialog that a button opens: the migration's name is typed, as it wants. */
  async confirm(name, yes = null) {
    await this.fill("Type the migration’s name to confirm", name);
    const go = this.document.querySelector("dialog button.main");
    await this.eventually(() => assert.equal(go.disabled, false));
    if (yes) assert.equal(go.textContent, yes);
    go.click();
    await this.eventually(() => assert.ok(!this.document.querySelector("dialog")));
  }

  /** Gives the job that runs another pace, in rows a second. */
  async pace(rows) {
    await this.fill("Rows per second (0: no limit)", rows);
    await this.press("Set limits");
  }

  phase(wanted) {
    return this.eventually(() => assert.equal(this.document.querySelector("[aria-current=step]")?.textContent, wanted));
  }

  /** Cuts it off from the server, which the page has to say. What its script threw meanwhile fails the test. */
  async close() {
    this.end.abort();
    if (!this.page.queryByText("locked")) await this.text("no response; retrying");
    // The page must not draw into a closed window: new requests hang, and the aborted ones end first.
    this.window.fetch = () => new Promise(() => {});
    await new Promise((resolve) => setImmediate(resolve));
    this.window.close();
    assert.deepEqual(this.wrong, []);
  }
}

/** The page of the Penumbra at PENUMBRA_ADMIN, until the test ends. */
export async function opened(t, options) {
  const browser = await Browser.open(`http://${process.env.PENUMBRA_ADMIN}`, options);
  t.after(() => browser.close());
  return browser;
}
