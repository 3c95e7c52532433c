// A copy that takes a while, on acme's page: it is paused, goes on, and is made quicker.

import assert from "node:assert/strict";
import test from "node:test";

import { opened, violations } from "./browser.js";

test("a job is paused, resumed, given another pace, and stopped", async (t) => {
  const browser = await opened(t, { path: "#/migrations/acme" });
  await browser.press("Copy");
  await browser.text("Copy is running");
  await browser.eventually(() => browser.page.getByRole("rowheader", { name: /\.orders$/ }));
  await browser.press("Pause");
  await browser.text("Copy is paused");
  assert.deepEqual(await violations(browser.document), []);
  await browser.press("Resume");
  await browser.text("Copy is running");
  await browser.press("Stop");
  await browser.text("Stopped. The next copy resumes from its checkpoint.");

  await browser.press("Copy");
  await browser.pace("2");
  await browser.text("The copy of acme has new limits.");
  await browser.eventually(() => assert.equal(browser.page.getByLabelText("Rows per second (0: no limit)").value, "2"));
  await browser.pace("0");
  await browser.text("Last job: copy");
  await browser.button("Switch to shadow_sync…");
});
