// A Penumbra that wants a token: operators get buttons, viewers none.

import assert from "node:assert/strict";
import test from "node:test";

import { opened, violations } from "./browser.js";

const { PENUMBRA_OPERATOR, PENUMBRA_VIEWER } = process.env;

test("the page asks for a token, says when it is wrong, and opens with the right one", async (t) => {
  const browser = await opened(t, { path: "#/migrations/acme" });
  for (const [token, after] of [["not-the-right-token", "The server refused the token."], [PENUMBRA_OPERATOR, "source_only"]]) {
    await browser.fill("Token of a viewer or an operator", token);
    assert.deepEqual(await violations(browser.document), []);
    await browser.press("Log in");
    await browser.text(after);
  }
  await browser.button("Switch to shadow_async…");
});

test("a viewer sees everything and no button", async (t) => {
  const browser = await opened(t, { path: "#/migrations/acme", token: PENUMBRA_VIEWER });
  await browser.text(/cannot change anything/);
  await browser.text("Audit log");
  assert.deepEqual(browser.page.queryAllByRole("button").map((button) => button.textContent), []);
  await browser.follow("← All migrations");
  await browser.eventually(() => browser.page.getByLabelText("Search migrations"));
  assert.deepEqual(browser.page.queryAllByRole("button").map((button) => button.textContent), []);
  assert.equal(browser.page.queryAllByRole("checkbox").length, 0);
});
