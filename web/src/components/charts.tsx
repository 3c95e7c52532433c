// A row of charts over the server's history, with a list of its marks.

import { useState } from "preact/hooks";

import { api } from "../api/client.js";
import { markText, secondsOf } from "../lib/history.js";
import { useLoad } from "../lib/hooks.js";
import { timeOfDay } from "../lib/text.js";
import { Chart, type Line } from "./chart.js";

const STEP_MS = 5000;
const MARKS_SHOWN = 6;
const SPANS = { 900: "Last 15 minutes", 3600: "Last hour", 14400: "Last 4 hours" };

const CHARTS = {
  "Requests per second": [{ of: "requests", colour: "accent" }],
  "Errors per second": [{ of: "errors", colour: "accent" }],
  "Pending writes": [{ of: "pending", colour: "accent" }],
  "p99, ms": [{ of: "source_p99_ms", colour: "second", label: "source" }, { of: "target_p99_ms", colour: "accent", label: "target" }],
  "Rows copied or verified per second": [{ of: "job_rows", colour: "accent" }],
} satisfies Record<string, Line[]>;

export function Charts({ titles }: { titles: (keyof typeof CHARTS)[] }) {
  const [seconds, setSeconds] = useState(3600);
  const { data: history, error } = useLoad(() => api.history(seconds), [seconds], STEP_MS);
  const marks = history?.marks.filter(({ at }) => secondsOf(history.now) - secondsOf(at) <= seconds) ?? [];
  return (
    <section class="charts" aria-label="Charts">
      <div class="cards">{titles.map((title) => <Chart key={title} title={title} history={history} lines={CHARTS[title]} />)}</div>
      <div class="bar">
        <ol class="marks" aria-label="Marks">
          {marks.length > MARKS_SHOWN && <li>{marks.length - MARKS_SHOWN} earlier</li>}
          {marks.slice(-MARKS_SHOWN).map((mark) => <li data-mark={mark.kind}><strong>{timeOfDay(secondsOf(mark.at))}</strong> · {markText(mark)}</li>)}
        </ol>
        <span class="quiet">{error ? `The charts are not current: ${error.message}` : "All tenants. Times are in UTC."}</span>
        <select aria-label="Time shown" value={seconds} onChange={({ currentTarget }) => setSeconds(Number(currentTarget.value))}>
          {Object.entries(SPANS).map(([value, text]) => <option value={value}>{text}</option>)}
        </select>
      </div>
    </section>
  );
}
