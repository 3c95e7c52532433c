// A tenant there and back by the dashboard's own buttons, before the Penumbra at PENUMBRA_ADMIN. Migration acme is in
// source_only, with rows on the source.

import assert from "node:assert/strict";
import test from "node:test";

import { within } from "@testing-library/dom";

import { opened, violations } from "./browser.js";

test("a tenant moves there step by step, and back", async (t) => {
  const browser = await opened(t);
  await browser.eventually(() => assert.equal(browser.page.getAllByText(/1 node up/).length, 2));
  assert.deepEqual(await violations(browser.document), []);
  await browser.follow("acme");
  await browser.phase("source_only");

  await browser.press("Switch to shadow_async…");
  await browser.eventually(() => within(browser.page.getByRole("dialog")).getByText("schemas_agree"));
  assert.deepEqual(await violations(browser.document), []);
  await browser.confirm("acme", "Switch acme");
  await browser.phase("shadow_async");

  await browser.press("Copy");
  await browser.press("Switch to shadow_sync…");
  await browser.confirm("acme");
  await browser.press("Verify");
  await browser.press("Switch to target_primary…");
  await browser.confirm("acme");
  await browser.phase("target_primary");
  await browser.text(/The target is the primary\./);
  await browser.eventually(() => assert.ok(browser.page.getByText("Audit log").parentElement.querySelectorAll("li").length >= 5));
  assert.deepEqual(await violations(browser.document), []);

  await browser.press("Reverse…");
  await browser.confirm("acme");
  await browser.phase("shadow_sync");
  await browser.press("Cancel the migration…");
  await browser.confirm("acme");
  await browser.phase("source_only");
});

test("one order takes a tenant the whole way", async (t) => {
  const browser = await opened(t, { path: "#/migrations/acme" });
  await browser.press("Roll out…");
  await browser.confirm("acme", "Roll out to target_primary");
  await browser.text("All migrations are in target_primary");
  await browser.phase("target_primary");
  await browser.press("Cancel the migration…");
  await browser.confirm("acme");
  await browser.phase("source_only");
});

test("a closed gate asks for a reason, and says what opens it", async (t) => {
  const browser = await opened(t, { path: "#/migrations/acme" });
  await browser.press("Switch to shadow_async…");
  await browser.confirm("acme");
  await browser.phase("shadow_async");
  await browser.text("Gates to shadow_sync");
  await browser.text(/To open it: penumbra copy acme/);
  await browser.press("Pass closed gates…");
  await browser.fill("Type the migration’s name to confirm", "acme");
  assert.equal((await browser.button("Switch acme by force")).disabled, true);
  await browser.fill("Reason to pass the closed gates, for the audit log", "a test");
  await browser.press("Switch acme by force");
  await browser.phase("shadow_sync");
  await browser.text(/forced; a test/);
  await browser.press("Back to shadow_async…");
  await browser.confirm("acme");
  await browser.phase("shadow_async");
  await browser.press("Back to source_only…");
  await browser.confirm("acme");
  await browser.phase("source_only");
});

test("a migration is made, edited and deleted", async (t) => {
  const browser = await opened(t);
  await browser.press("New migration…");
  await browser.fill("Name", "made-here");
  await browser.fill("Tenants, one on each line (empty: all rows)", "<img src=x onerror=alert(1)>\nsecond, Inc.");
  await browser.fill("Tables, such as shop.* (empty: all tables)", process.env.PENUMBRA_TABLES);
  await browser.press("Preview");
  await browser.text(/It moves 1 table/);
  await browser.press("Create");
  await browser.follow("made-here");
  await browser.text(/'<img src=x onerror=alert\(1\)>', 'second, Inc\.'/);
  assert.equal(browser.document.querySelector("main img"), null);

  await browser.press("Edit…");
  const tenants = await browser.eventually(() => browser.page.getByLabelText(/^Tenants, one/));
  assert.equal(tenants.value, "<img src=x onerror=alert(1)>\nsecond, Inc.");
  await browser.fill("Tenants, one on each line (empty: all rows)", "second");
  await browser.press("Preview");
  await browser.press("Save");
  await browser.text("Tenants: 'second'");

  await browser.press("Delete…");
  await browser.confirm("made-here", "Delete made-here");
  await browser.eventually(() => browser.page.getByRole("link", { name: "acme" }));
  assert.equal(browser.page.queryByText("made-here"), null);
});

test("what the server refuses is said with its remedy", async (t) => {
  const browser = await opened(t);
  await browser.press("New migration…");
  await browser.fill("Name", "other");
  await browser.fill("Tables, such as shop.* (empty: all tables)", "no_such_keyspace.*");
  await browser.press("Preview");
  await browser.eventually(() => assert.match(browser.page.getByRole("alert").textContent, /'no_such_keyspace.\*' matches nothing/));
  assert.equal((await browser.button("Preview")).disabled, false);
  await browser.press("Close");
});

test("the check says whether a migration can begin", async (t) => {
  const browser = await opened(t);
  await browser.follow("Check");
  await browser.text(/A migration can begin|Fix the problems first/);
  await browser.eventually(() => browser.page.getByRole("rowheader", { name: "clocks" }));
  assert.deepEqual(await violations(browser.document), []);
});
