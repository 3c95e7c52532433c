"""The dashboard in a real browser, before a real Penumbra and real clusters: `./test --only dashboard`.

PENUMBRA_PICTURES=docs/images    also runs test_pictures, which makes the pictures of README and docs in that folder"""

from __future__ import annotations

import os
import random
import shutil
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from axe_core_python.sync_playwright import Axe
from cassandra import ConsistencyLevel, InvalidRequest, Unavailable
from cassandra.cluster import Session
from cassandra.concurrent import execute_concurrent_with_args
from cassandra.query import SimpleStatement
from playwright.sync_api import Browser, Page, expect, sync_playwright
from support import CassandraCluster, Penumbra, eventually

ACME = "5f0c2a52-6c0e-4a1c-9d41-0c6f1d2b7a10"
PHONE, DESK = {"width": 390, "height": 844}, {"width": 1280, "height": 860}

expect.set_options(timeout=20_000)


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
    """Fails the test for anything that the page's script throws, and for a breach of its Content-Security-Policy."""
    context = browser.new_context(viewport=DESK, locale="en-GB")
    page = context.new_page()
    page.set_default_timeout(20_000)
    wrong: list[str] = []
    page.on("pageerror", lambda error: wrong.append(str(error)))
    page.on("console", lambda line: wrong.append(line.text) if "Content Security Policy" in line.text else None)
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


def create_each(process: Penumbra, keyspace: str, tenants: list[str]) -> None:
    """One migration for each tenant, with the tenant's name."""
    for tenant in tenants:
        body = {"name": tenant, "tenants": [tenant], "tables": {"allow": [f"{keyspace}.*"]}}
        assert process.http("POST", "/v1/migrations", body)[0] == 201


def phases(process: Penumbra) -> dict[str, str]:
    return {one["name"]: one["phase"] for one in process.http("GET", "/v1/migrations")[1]["migrations"]}


@pytest.fixture
def notes(both: tuple[Session, Session]) -> Session:
    """A table whose tenants are texts. Returns the session of the source."""
    for session in both:
        session.execute("CREATE TABLE notes (system_domain_id text, id int, PRIMARY KEY (system_domain_id, id))",
                        timeout=60)
    return both[0]


def accessible(page: Page) -> None:
    violations = Axe().run(page)["violations"]
    assert not violations, [(one["id"], [node["html"] for node in one["nodes"]]) for one in violations]


def press(page: Page, button: str) -> None:
    """Unfolds a migration's other commands, unless the button is its main one."""
    page.get_by_text(button, exact=True).wait_for(state="attached")
    if page.locator("details:not([open])").get_by_text(button, exact=True).count():
        page.get_by_text("Other commands").click()
    page.get_by_role("button", name=button).click()


def confirm(page: Page, button: str, name: str = "acme") -> None:
    """Presses a button that asks first: the gates are shown, and the name is typed."""
    press(page, button)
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
    page.get_by_role("link", name="acme").click()
    expect(phase).to_have_text("source_only")
    confirm(page, "Switch to shadow_async…")
    expect(phase).to_have_text("shadow_async")
    page.get_by_role("button", name="Copy", exact=True).click()
    confirm(page, "Switch to shadow_sync…")
    expect(phase).to_have_text("shadow_sync")
    page.get_by_role("button", name="Verify", exact=True).click()
    confirm(page, "Switch to target_primary…")
    expect(phase).to_have_text("target_primary")
    expect(page.get_by_text("The target is the primary.")).to_be_visible()
    assert served.cli("migration", "show", "acme", "-o", "json")["phase"] == "target_primary"
    confirm(page, "Reverse…")
    expect(phase).to_have_text("shadow_sync")
    confirm(page, "Cancel the migration…")
    expect(phase).to_have_text("source_only")
    assert served.cli("migration", "show", "acme", "-o", "json")["phase"] == "source_only"


def test_one_button_for_the_whole_way(page: Page, served: Penumbra) -> None:
    page.goto(f"http://{served.admin}/#/migrations/acme")
    confirm(page, "Roll out…")
    expect(page.get_by_text("All migrations are in target_primary")).to_be_visible(timeout=60_000)
    expect(page.locator("[aria-current=step]")).to_have_text("target_primary")


def test_a_rollout_of_a_selection_goes_on_after_its_tab_is_closed(page: Page, penumbra: Callable[..., Penumbra],
                                                                 notes: Session, keyspace: str) -> None:
    moved = ["shop-a", "shop-b", "shop-c"]
    for tenant in moved:
        for i in range(30):
            notes.execute("INSERT INTO notes (system_domain_id, id) VALUES (%s, %s)", (tenant, i))
    # The first copy takes half a minute, unless this test lifts its limit.
    process = penumbra("--copy.rows-per-second", "1")
    create_each(process, keyspace, [*moved, "stays"])
    page.goto(f"http://{process.admin}/")
    page.get_by_label("Search migrations").fill("shop-")
    expect(page.get_by_role("link", name="stays")).to_be_hidden()
    page.get_by_label("Select this page").check()
    page.get_by_role("button", name="Roll out…").click()
    page.get_by_label("Migrations in a wave").fill("1")
    expect(page.get_by_text("3 migrations in 3 waves.")).to_be_visible()
    accessible(page)
    page.get_by_label("Type 3 to confirm").fill("3")
    page.get_by_role("button", name="Roll out to target_primary").click()
    page.get_by_role("link", name="Rollout 1").click()
    expect(page.get_by_role("region", name="Progress by table")).to_contain_text(f"{keyspace}.notes")
    accessible(page)
    page.close()
    assert process.http("GET", "/v1/rollouts/1")[1]["waves_done"] == 0

    def has_ended() -> bool:
        for job in process.http("GET", "/v1/jobs?state=running")[1]["jobs"]:
            process.http("POST", f"/v1/jobs/{job['id']}/pace", {"rows_per_second": 0})
        return process.http("GET", "/v1/rollouts/1")[1]["state"] != "running"

    eventually(has_ended, "the rollout ends without a browser", within=120, interval=0.2)
    assert phases(process) == {**dict.fromkeys(moved, "target_primary"), "stays": "source_only"}

    again = page.context.new_page()
    again.goto(f"http://{process.admin}/#/rollouts/1")
    expect(again.get_by_text("3 of 3 migrations, 3 of 3 waves done")).to_be_visible()
    again.get_by_role("link", name="Overview", exact=True).click()
    for name in ("shop-a", "shop-c", "stays"):
        again.get_by_label(f"Select {name}").check()
    again.get_by_role("button", name="Reverse…").click()
    expect(again.get_by_text("2 of 3 passed the dry run.")).to_be_visible()
    again.get_by_label("Type 2 to confirm").fill("2")
    again.get_by_role("button", name="Reverse 2 migrations").click()
    expect(again.get_by_text("Reverse: the server accepted 2 of 2 migrations.")).to_be_visible()
    assert phases(process) == {"shop-a": "shadow_sync", "shop-b": "target_primary", "shop-c": "shadow_sync",
                               "stays": "source_only"}


def test_a_long_list_and_the_one_migration_whose_requests_fail(page: Page, penumbra: Callable[..., Penumbra],
                                                               notes: Session, keyspace: str,
                                                               connect: Callable[..., Session]) -> None:
    process = penumbra()
    create_each(process, keyspace, [f"shop-{i:03}" for i in range(120)])
    process.cli("run", "shop-077")
    rows = page.get_by_role("region", name="Migrations", exact=True).get_by_role("rowheader")
    page.goto(f"http://{process.admin}/")
    expect(page.get_by_role("heading", level=1)).to_have_text("No problems")
    expect(rows).to_have_count(50)
    page.get_by_role("link", name="Last").click()
    expect(rows).to_have_count(20)
    page.get_by_role("button", name="Select all 120").click()
    expect(page.get_by_role("group", name="Selection")).to_contain_text("120 selected")
    page.get_by_label("Phase", exact=True).select_option("target_primary")
    expect(rows).to_have_text(["shop-077"])
    page.get_by_role("link", name="Clear the filter").click()

    client = connect(process)
    read = f"FROM {keyspace}.notes WHERE system_domain_id = 'shop-077'"
    with pytest.raises(InvalidRequest):
        client.execute(f"SELECT absent {read.replace('shop-077', 'unmoved')}")
    expect(page.get_by_role("heading", level=1)).to_have_text("Clients got 1 error in the last minute")
    with pytest.raises(Unavailable):
        client.execute(SimpleStatement(f"SELECT id {read}", consistency_level=ConsistencyLevel.THREE))
    expect(page.get_by_role("heading", level=1)).to_have_text("Clients of 1 migration got errors in the last minute")
    expect(page.get_by_role("region", name="Errors by migration").get_by_role("rowheader")).to_have_text(["shop-077"])
    expect(rows.first).to_have_text("shop-077")
    expect(page.get_by_role("img", name="Errors per second").locator("canvas")).to_be_visible()
    accessible(page)


def test_a_closed_gate_is_said_and_asks_for_a_reason(page: Page, served: Penumbra) -> None:
    served.cli("switch", "acme", "--to", "shadow_async")
    page.goto(f"http://{served.admin}/#/migrations/acme")
    press(page, "Pass closed gates…")
    dialog = page.get_by_role("dialog")
    expect(dialog.get_by_text("closed", exact=True).first).to_be_visible()
    dialog.get_by_label("Type the migration’s name to confirm").fill("acme")
    expect(dialog.get_by_role("button", name="Switch acme by force")).to_be_disabled()
    dialog.get_by_role("button", name="Close").click()
    expect(dialog).to_be_hidden()
    assert served.cli("migration", "show", "acme", "-o", "json")["phase"] == "shadow_async"


def fail_over(page: Page, button: str, to: str) -> None:
    """Checks that the dry run is shown, then confirms."""
    press(page, f"{button} to the {to}…")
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
    expect(page.locator("[aria-current=step]")).to_have_text("target_primary")


def test_failover_of_all_when_the_primary_is_lost(page: Page, served: Penumbra, target: CassandraCluster) -> None:
    served.cli("run", "acme")
    page.goto(f"http://{served.admin}/")
    target.do("pause", "--node", "1")
    try:
        heading = page.get_by_role("heading", name="The target is down: 1 migration has no database")
        expect(heading).to_be_visible(timeout=60_000)
        expect(page.locator("tr[data-severity=down]")).to_contain_text("acme")
        accessible(page)
        fail_over(page, "Fail over all", "source")
        expect(page.locator("tr[data-severity=down]")).to_have_count(0)
        assert served.cli("migration", "show", "acme", "-o", "json")["phase"] == "shadow_sync"
    finally:
        target.do("resume", "--node", "1")


def test_a_standby_through_an_incident(page: Page, served: Penumbra, source: CassandraCluster) -> None:
    main, verdict = page.locator("main button.main"), page.locator(".verdict")
    served.cli("run", "acme", "--purpose", "standby")
    page.goto(f"http://{served.admin}/")
    expect(page.get_by_role("region", name="Standby on the target")).to_contain_text("is ready to take over since")
    accessible(page)
    source.do("pause", "--node", "1")
    try:
        eventually(lambda: served.status()["clusters"]["source"]["state"] == "down", "the source is down", within=60)
        page.reload()
        expect(page.get_by_role("list", name="Marks")).to_contain_text("the source went down")
        expect(main).to_have_text("Fail over all to the target…")
        expect(verdict).to_have_text("safe")
        fail_over(page, "Fail over all", "target")
        expect(main).to_have_text("Reverse to the source…")
        expect(verdict).to_have_text("not yet")
    finally:
        source.do("resume", "--node", "1")
    expect(verdict).to_have_text("ready", timeout=90_000)
    main.click()
    page.get_by_label("Type the migration’s name to confirm").fill("acme")
    page.get_by_role("button", name="Reverse 1 migration").click()
    expect(page.get_by_role("list", name="Marks").get_by_role("listitem")).to_contain_text(
        ["went down", "1 migration failed over to the target", "came back", "1 migration switched to the source"])


def test_by_keyboard_alone(page: Page, served: Penumbra) -> None:
    page.goto(f"http://{served.admin}/")
    page.get_by_role("link", name="acme").wait_for()
    page.keyboard.press("/")
    expect(page.get_by_label("Search migrations")).to_be_focused()
    page.keyboard.type("acme")
    page.get_by_role("link", name="acme").press("Enter")
    page.get_by_role("button", name="Switch to shadow_async…").press("Enter")
    expect(page.get_by_label("Type the migration’s name to confirm")).to_be_focused()
    page.keyboard.type("acme")
    page.keyboard.press("Enter")
    expect(page.locator("[aria-current=step]")).to_have_text("shadow_async")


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
    page.get_by_role("button", name="Switch to shadow_async…").click()
    page.get_by_label("Type the migration’s name to confirm").wait_for()
    accessible(page)
    page.keyboard.press("Escape")
    page.get_by_text("Gates to shadow_async").wait_for()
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
    expect(page.get_by_text("There are no migrations yet.")).to_be_visible()
    accessible(page)
    process.cli("migration", "create", "odd", "--tenant", "<img src=x onerror=alert(1)>", "--table", f"{keyspace}.*")
    process.cli("migration", "create", "plain", "--tenant", "plain tenant", "--table", f"{keyspace}.*")
    page.get_by_role("link", name="odd").click()
    expect(page.get_by_text("<img src=x onerror=alert(1)>").first).to_be_visible()
    page.get_by_role("link", name="← All migrations").click()
    page.get_by_label("Search migrations").fill("onerror")
    expect(page.get_by_role("link", name="plain")).to_be_hidden()
    expect(page.get_by_role("link", name="odd")).to_be_visible()
    process.stop()
    expect(page.get_by_text("no response; retrying")).to_be_visible()
    expect(page.get_by_role("heading", level=1)).to_contain_text("last known state")
    process.start()
    expect(page.get_by_text("live", exact=True)).to_be_visible()
    expect(page.get_by_label("Search migrations")).to_have_value("onerror")


TENANTS = ["adatum", "alpine-ski", "baldwin", "bellows", "blue-yonder", "coho-winery", "consolidated", "contoso",
           "fabrikam", "fincher", "first-up", "fourth-coffee", "graphic-design", "humongous", "lamna", "litware",
           "lucerne", "margies-travel", "munsons", "northwind", "proseware", "relecloud", "southridge", "tailspin",
           "trey-research", "van-arsdel", "wide-world", "wingtip", "woodgrove", "zava"]
SHOP_TABLES = {"customers": 600, "invoices": 2500, "orders": 4000, "sessions": 300}  # rows of the largest tenant


@pytest.fixture
def shop(source: CassandraCluster, target: CassandraCluster, connect: Callable[..., Session]) -> Iterator[Session]:
    """The keyspace `shop` on both clusters. Returns a session of the source."""
    sessions = [connect(source), connect(target)]
    for session in sessions:
        session.execute("CREATE KEYSPACE shop WITH replication = "
                        "{'class': 'NetworkTopologyStrategy', 'replication_factor': 1}")
        for table in SHOP_TABLES:
            session.execute(f"CREATE TABLE shop.{table} (tenant text, id int, v text, PRIMARY KEY ((tenant, id)))")
    yield sessions[0]
    for session in sessions:
        session.execute("DROP KEYSPACE shop", timeout=60)


@pytest.mark.skipif(not os.environ.get("PENUMBRA_PICTURES"), reason="set PENUMBRA_PICTURES to make the pictures")
def test_pictures(page: Page, penumbra: Callable[..., Penumbra], shop: Session,
                  connect: Callable[..., Session]) -> None:
    folder = Path(os.environ["PENUMBRA_PICTURES"])
    for table, most in SHOP_TABLES.items():
        insert = shop.prepare(f"INSERT INTO shop.{table} (tenant, id, v) VALUES (?, ?, ?)")
        execute_concurrent_with_args(shop, insert, [
            (tenant, i, "x" * 200) for tenant in TENANTS for i in range(most if tenant == "contoso" else most // 400)])
    process = penumbra("--tenant-column", "tenant", "--shadow-reads", "10%")
    create_each(process, "shop", TENANTS)
    client = connect(process)
    read = client.prepare("SELECT v FROM shop.orders WHERE tenant = ? AND id = ?")
    write = client.prepare("INSERT INTO shop.orders (tenant, id, v) VALUES (?, ?, 'y')")
    ended = threading.Event()

    def load() -> None:
        while not ended.wait(0.01):
            client.execute(random.choice([read, read, write]), (random.choice(TENANTS), random.randrange(10)))

    application = threading.Thread(target=load)
    application.start()
    try:
        began = time.monotonic()
        page.set_viewport_size({"width": 1360, "height": 1040})
        page.goto(f"http://{process.admin}/")
        other = page.context.new_page()
        other.set_viewport_size({"width": 1360, "height": 1040})
        other.emulate_media(color_scheme="dark")
        other.goto(f"http://{process.admin}/#/migrations/contoso")
        process.http("POST", "/v1/rollouts", {"migrations": TENANTS, "wave": 3, "rows_per_second": 100})
        eventually(lambda: (process.http("GET", "/v1/migrations/contoso")[1]["job"] or {}).get("progress", {}).get(
            "rows", 0) > 2000 and time.monotonic() > began + 60, "the charts have a minute", within=300, interval=1)
        page.screenshot(path=folder / "dashboard.png")
        other.screenshot(path=folder / "dashboard-migration.png")
    finally:
        ended.set()
        application.join()
