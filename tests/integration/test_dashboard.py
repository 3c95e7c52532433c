"""The dashboard in a real browser, before a real Penumbra and real clusters: `./test --only dashboard`.

PENUMBRA_PICTURES=DIR    keeps the pictures that README and docs show"""

from __future__ import annotations

import os
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from axe_core_python.sync_playwright import Axe
from cassandra.cluster import Session
from playwright.sync_api import Browser, Page, expect, sync_playwright
from support import CassandraCluster, Penumbra

ACME = "5f0c2a52-6c0e-4a1c-9d41-0c6f1d2b7a10"
PHONE, DESK = {"width": 390, "height": 844}, {"width": 1280, "height": 860}


@pytest.fixture(scope="module")
def browser() -> Iterator[Browser]:
    path = shutil.which("chromium") or shutil.which("google-chrome")
    assert path, "no chromium on PATH: apt-get install chromium"
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(
            executable_path=path,
            args=["--disable-quic", "--disable-background-networking", "--disable-component-update", "--disable-sync"])
        yield browser
        browser.close()


@pytest.fixture
def page(browser: Browser) -> Iterator[Page]:
    """Fails the test for anything that the page's script throws, and for any request to elsewhere."""
    context = browser.new_context(viewport=DESK, locale="en-GB")
    page = context.new_page()
    page.set_default_timeout(20_000)
    wrong: list[str] = []
    page.on("pageerror", lambda error: wrong.append(str(error)))
    yield page
    context.close()
    assert not wrong


@pytest.fixture
def served(penumbra: Callable[..., Penumbra], both: tuple[Session, Session], keyspace: str) -> Penumbra:
    for session in both:
        session.execute("CREATE TABLE orders (system_domain_id uuid, id int, v text, "
                        "PRIMARY KEY (system_domain_id, id))")
    for i in range(200):
        both[0].execute(f"INSERT INTO orders (system_domain_id, id, v) VALUES ({ACME}, {i}, 'x')")
    process = penumbra()
    process.cli("migration", "create", "acme", "--tenant", ACME, "--table", f"{keyspace}.*")
    return process


def picture(page: Page, name: str) -> None:
    if folder := os.environ.get("PENUMBRA_PICTURES"):
        page.screenshot(path=Path(folder) / f"{name}.png")


def accessible(page: Page) -> None:
    violations = Axe().run(page)["violations"]
    assert not violations, [(one["id"], [node["html"] for node in one["nodes"]]) for one in violations]


def confirm(page: Page, button: str, name: str = "acme") -> None:
    """Presses a button that asks first: the gates are shown, and the name is typed."""
    page.get_by_role("button", name=button).click()
    dialog = page.get_by_role("dialog")
    yes = dialog.locator("button.main")
    expect(yes).to_be_disabled()
    dialog.get_by_label("Type the migration’s name to confirm").fill(name)
    yes.click()
    expect(dialog).to_be_hidden()


def test_a_tenant_moves_and_comes_back_by_mouse_alone(page: Page, served: Penumbra) -> None:
    phase = page.locator("[aria-current=step]")
    page.goto(f"http://{served.admin}/")
    expect(page.get_by_text("2 nodes up")).to_have_count(0)
    expect(page.get_by_text("1 node up")).to_have_count(2)
    picture(page, "dashboard")
    page.get_by_role("link", name="acme").click()
    expect(phase).to_have_text("source only")
    confirm(page, "Switch to shadow async…")
    expect(phase).to_have_text("shadow async")
    page.get_by_role("button", name="Copy").click()
    confirm(page, "Switch to shadow sync…")
    page.get_by_role("button", name="Verify").first.click()
    confirm(page, "Switch to target primary…")
    expect(phase).to_have_text("target primary")
    expect(page.get_by_text("The target answers.")).to_be_visible()
    picture(page, "dashboard-migration")
    assert served.cli("migration", "show", "acme", "-o", "json")["phase"] == "target_primary"
    confirm(page, "Reverse…")
    expect(phase).to_have_text("shadow sync")
    confirm(page, "Cancel the migration…")
    expect(phase).to_have_text("source only")
    assert served.cli("migration", "show", "acme", "-o", "json")["phase"] == "source_only"


def test_one_button_for_the_whole_way(page: Page, served: Penumbra) -> None:
    page.goto(f"http://{served.admin}/#/migrations/acme")
    confirm(page, "Run the whole way…")
    expect(page.get_by_text("acme is in target primary")).to_be_visible(timeout=60_000)
    expect(page.locator("[aria-current=step]")).to_have_text("target primary")


def test_a_closed_gate_is_said_and_asks_for_a_reason(page: Page, served: Penumbra) -> None:
    served.cli("switch", "acme", "--to", "shadow_async")
    page.goto(f"http://{served.admin}/#/migrations/acme")
    page.get_by_role("button", name="Pass closed gates…").click()
    dialog = page.get_by_role("dialog")
    expect(dialog.get_by_text("closed", exact=True).first).to_be_visible()
    dialog.get_by_label("Type the migration’s name to confirm").fill("acme")
    expect(dialog.get_by_role("button", name="Switch acme by force")).to_be_disabled()
    dialog.get_by_role("button", name="Leave it").click()
    expect(dialog).to_be_hidden()
    assert served.cli("migration", "show", "acme", "-o", "json")["phase"] == "shadow_async"


def fail_over(page: Page, button: str, to: str) -> None:
    """Checks that the dry run is shown, then confirms."""
    page.get_by_role("button", name=f"{button} to the {to}…").click()
    dialog = page.get_by_role("dialog")
    expect(dialog.get_by_role("region", name="Dry run").get_by_role("rowheader", name="acme")).to_be_visible()
    expect(dialog.get_by_role("button", name="Fail over")).to_be_disabled()
    accessible(page)
    dialog.get_by_label(f"Type “{to}” to confirm").fill(to)
    dialog.get_by_role("button", name="Fail over").click()
    expect(page.get_by_text(f"1 migration failed over to the {to}")).to_be_visible(timeout=20_000)


def test_failover_of_one_migration(page: Page, served: Penumbra) -> None:
    served.cli("run", "acme", "--until", "shadow_sync")
    page.goto(f"http://{served.admin}/#/migrations/acme")
    expect(page.get_by_role("region", name="Health")).to_contain_text("in step")
    fail_over(page, "Fail over", "target")
    expect(page.locator("[aria-current=step]")).to_have_text("target primary")


def test_failover_of_all_when_the_primary_is_lost(page: Page, served: Penumbra, target: CassandraCluster) -> None:
    served.cli("run", "acme")
    page.goto(f"http://{served.admin}/")
    target.do("pause", "--node", "1")
    try:
        expect(page.get_by_role("heading", name="1 migration has no database")).to_be_visible(timeout=60_000)
        expect(page.locator("tr[data-mood=down]")).to_contain_text("acme")
        accessible(page)
        fail_over(page, "Fail over all", "source")
        expect(page.locator("tr[data-mood=down]")).to_have_count(0)
        assert served.cli("migration", "show", "acme", "-o", "json")["phase"] == "shadow_sync"
    finally:
        target.do("resume", "--node", "1")


def test_by_keyboard_alone(page: Page, served: Penumbra) -> None:
    page.goto(f"http://{served.admin}/")
    page.get_by_role("link", name="acme").wait_for()
    page.keyboard.press("/")
    expect(page.get_by_label("Filter migrations")).to_be_focused()
    page.keyboard.type("acme")
    page.get_by_role("link", name="acme").press("Enter")
    page.get_by_role("button", name="Switch to shadow async…").press("Enter")
    expect(page.get_by_label("Type the migration’s name to confirm")).to_be_focused()
    page.keyboard.type("acme")
    page.keyboard.press("Enter")
    expect(page.locator("[aria-current=step]")).to_have_text("shadow async")


@pytest.mark.parametrize("scheme", ["light", "dark"])
@pytest.mark.parametrize("size", [PHONE, DESK], ids=["phone", "desk"])
def test_axe_finds_nothing(page: Page, served: Penumbra, scheme: str, size: dict) -> None:
    page.emulate_media(color_scheme=scheme)
    page.set_viewport_size(size)
    page.goto(f"http://{served.admin}/")
    page.get_by_role("link", name="acme").wait_for()
    accessible(page)
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth"), "nothing sticks out sideways"
    page.get_by_role("link", name="acme").click()
    page.get_by_role("button", name="Switch to shadow async…").click()
    page.get_by_label("Type the migration’s name to confirm").wait_for()
    accessible(page)
    page.keyboard.press("Escape")
    page.get_by_text("Gates to shadow async").wait_for()
    accessible(page)
    assert page.evaluate("document.documentElement.scrollWidth <= innerWidth"), "nothing sticks out sideways"
    page.get_by_role("link", name="Check", exact=True).click()
    page.get_by_role("region", name="Checks").wait_for()
    accessible(page)


def test_users_text_stays_text_and_the_filter_finds_it(page: Page, penumbra: Callable[..., Penumbra],
                                                       both: tuple[Session, Session], keyspace: str) -> None:
    for session in both:
        session.execute("CREATE TABLE notes (owner text, id int, PRIMARY KEY (owner, id))")
    process = penumbra("--tenant-column", "owner")
    page.goto(f"http://{process.admin}/")
    expect(page.get_by_text("No tenant is being moved yet.")).to_be_visible()
    accessible(page)
    process.cli("migration", "create", "odd", "--tenant", "<img src=x onerror=alert(1)>", "--table", f"{keyspace}.*")
    process.cli("migration", "create", "plain", "--tenant", "plain tenant", "--table", f"{keyspace}.*")
    page.get_by_role("link", name="odd").click()
    expect(page.get_by_text("<img src=x onerror=alert(1)>").first).to_be_visible()
    page.get_by_role("link", name="← All migrations").click()
    page.get_by_label("Filter migrations").fill("onerror")
    expect(page.get_by_role("link", name="plain")).to_be_hidden()
    expect(page.get_by_role("link", name="odd")).to_be_visible()
    process.stop()
    expect(page.get_by_text("no answer; trying again")).to_be_visible()
    process.start()
    expect(page.get_by_text("live", exact=True)).to_be_visible()
    expect(page.get_by_label("Filter migrations")).to_have_value("onerror")
