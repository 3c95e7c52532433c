// The frame of the page. It polls the overview, chooses the page, and shows dialogs and the results of commands.

import { type ComponentChild, Fragment } from "preact";
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";

import { api, ApiError } from "./api/client.js";
import type { Overview, OverviewQuery } from "./api/types.js";
import { ErrorBox } from "./components/basics.js";
import { type Connection, Header, ProblemStrip } from "./components/header.js";
import { PAGE_SIZE } from "./components/migration_list.js";
import { POLL_MS, useLoad, useUnchangedFor } from "./lib/hooks.js";
import { links, queryOf, type Route, useRoute } from "./lib/route.js";
import { CheckPage } from "./pages/check.js";
import { LoginPage, NoLeaderPage } from "./pages/closed.js";
import { MigrationPage } from "./pages/migration.js";
import { OverviewPage } from "./pages/overview.js";
import { RolloutPage, RolloutsPage } from "./pages/rollouts.js";
import { type Session, SessionContext } from "./session.js";

const STALE_AFTER_MS = 5000;
const NEWS_MS = 10_000;

function queryFor(route: Route): OverviewQuery {
  if (route.page === "overview") return { ...queryOf(route.filter), limit: PAGE_SIZE };
  // The card of a rollout shows the jobs of its wave.
  return route.page === "migration" ? { migration: route.name } : { limit: route.page === "check" ? 1 : PAGE_SIZE };
}

function titleOf(route: Route): string {
  if (route.page === "migration") return route.name;
  if (route.page === "rollout") return `Rollout ${route.id}`;
  return { overview: "Migrations", rollouts: "Rollouts", check: "Check" }[route.page];
}

export function App() {
  const [route, replaceAddress] = useRoute();
  const [revision, setRevision] = useState(0);
  const [selection, setSelection] = useState<ReadonlySet<string>>(new Set());
  const [dialog, setDialog] = useState<ComponentChild>(null);
  const [news, setNews] = useState<{ text: string } | null>(null);
  const [failure, setFailure] = useState<Error | null>(null);
  const [isLocked, setLocked] = useState(false);
  const main = useRef<HTMLElement>(null);
  const wayBack = useRef(links.overview());
  if (route.page === "overview") wayBack.current = links.overview(route.filter);

  const title = titleOf(route);
  const pageKey = `${route.page} ${title}`;
  const query = queryFor(route);
  const { data, error, isCurrent } = useLoad(
    async () => ({ overview: await api.overview(query), pageKey }), [query, pageKey, revision], isLocked ? null : POLL_MS);
  const refusal = error instanceof ApiError ? error : null;
  const isStale = useUnchangedFor(data, STALE_AFTER_MS);
  const isNewsOld = useUnchangedFor(news, NEWS_MS);
  const connection: Connection = isLocked ? "locked" : error || isStale ? "lost" : data ? "live" : "connecting";

  useLayoutEffect(() => setLocked(refusal?.status === 401), [refusal]);
  const shownKey = useRef(pageKey);
  useEffect(() => {
    document.title = `${title} · Penumbra`;
    if (shownKey.current === pageKey) return;
    shownKey.current = pageKey;
    setFailure(null);
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [pageKey]);

  const reload = (): void => setRevision((before) => before + 1);
  const session: Session = {
    isOperator: data?.overview.role === "operator",
    revision,
    succeeded: (text) => {
      setNews({ text });
      setFailure(null);
      reload();
    },
    failed: (thrown) => {
      setFailure(thrown);
      scrollTo(0, 0);
      reload();
    },
    showDialog: setDialog,
  };

  function page(overview: Overview): ComponentChild {
    switch (route.page) {
      case "overview":
        return <OverviewPage overview={overview} isLive={connection === "live"} filter={route.filter}
          onFilter={(filter) => replaceAddress(links.overview(filter))} selection={selection} onSelect={setSelection} />;
      case "migration": return <MigrationPage overview={overview} name={route.name} wayBack={wayBack.current} />;
      case "rollout": return <RolloutPage id={route.id} migrations={overview.migrations} />;
      case "rollouts": return <RolloutsPage migrations={overview.migrations} />;
      case "check": return <CheckPage />;
    }
  }

  function content(): ComponentChild {
    if (isLocked) return <LoginPage isRefused={isCurrent} onToken={reload} />;
    if (refusal?.problem.fleet) return <NoLeaderPage message={refusal.message} fleet={refusal.problem.fleet} />;
    return <>
      {refusal && <ErrorBox error={refusal} />}
      {failure && <ErrorBox error={failure} />}
      {data?.pageKey === pageKey ? <Fragment key={pageKey}>
        {route.page !== "overview" && <ProblemStrip overview={data.overview} isLive={connection === "live"} />}
        {page(data.overview)}
      </Fragment> : <p class="empty">{error ? "The page could not be loaded. Retrying every second." : "Loading…"}</p>}
    </>;
  }

  return (
    <SessionContext.Provider value={session}>
      <a class="skip" href="#main" onClick={(event) => { event.preventDefault(); main.current?.focus(); }}>Skip to content</a>
      <Header route={route} overview={data?.overview} connection={connection} />
      <main id="main" tabIndex={-1} ref={main}>{content()}</main>
      {dialog}
      <p id="news" role="status">{news && !isNewsOld ? news.text : null}</p>
    </SessionContext.Provider>
  );
}
