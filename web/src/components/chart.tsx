// A time series on uPlot. The caption has the newest values, or those under the pointer.

import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import uPlot from "uplot";

import type { History, Mark } from "../api/types.js";
import { outagesOf, samplesOf, secondsOf, type Series } from "../lib/history.js";
import { count, timeOfDay } from "../lib/text.js";
import { NONE } from "../lib/wording.js";

const HEIGHT = 120;
const LEAST_SPAN_SECONDS = 60;
/** app.css has the same colours for the list of marks. */
const MARK_COLOURS: Record<Mark["kind"], string> = { down: "trouble", up: "calm", failover: "busy", switch: "quiet" };

export interface Line { of: Series; colour: "accent" | "second"; label?: string }

const rounded = (value: number): string => count(Number(value.toFixed(value < 10 ? 1 : 0)));
const compact = new Intl.NumberFormat("en-US", { notation: "compact", maximumSignificantDigits: 3 });

/** A band for each outage, and a line for each mark. */
function drawMarks(plot: uPlot, history: History, colour: (name: string, alpha?: string) => () => string): void {
  const { ctx, bbox: { left, top, width, height } } = plot;
  const xOf = (at: number): number => plot.valToPos(at, "x", true);
  ctx.save();
  ctx.beginPath();
  ctx.rect(left, top, width, height);
  ctx.clip();
  ctx.fillStyle = colour("trouble", "1c")();
  for (const [start, end] of outagesOf(history)) ctx.fillRect(xOf(start), top, xOf(end) - xOf(start), height);
  for (const { at, kind } of history.marks) {
    ctx.fillStyle = colour(MARK_COLOURS[kind])();
    ctx.fillRect(Math.round(xOf(secondsOf(at))) - devicePixelRatio, top, 1.5 * devicePixelRatio, height);
  }
  ctx.restore();
}

function optionsFor(element: HTMLElement, lines: Line[], shown: () => History | undefined, onCursor: (index: number | null) => void): uPlot.Options {
  // uPlot calls these at each draw, so the chart follows a change between light and dark.
  const colour = (name: string, alpha = "") => () => getComputedStyle(element).getPropertyValue(`--${name}`).trim() + alpha;
  const axis = { stroke: colour("quiet"), font: "11px system-ui, sans-serif", grid: { stroke: colour("line"), width: 1 }, ticks: { show: false } };
  return {
    width: element.clientWidth,
    height: HEIGHT,
    padding: [8, 24, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    hooks: {
      setCursor: [(plot) => onCursor(plot.cursor.idx ?? null)],
      drawAxes: [(plot) => {
        const history = shown();
        if (history) drawMarks(plot, history, colour);
      }],
    },
    scales: {
      x: { range: (_, first) => {
        const now = secondsOf(shown()?.now ?? new Date().toISOString());
        return [Math.min(first || now, now - LEAST_SPAN_SECONDS), now];
      } },
      y: { range: (_, __, most) => [0, Math.max(most * 1.1, 1)] },
    },
    axes: [
      { ...axis, size: 22, space: 70, values: (_, ticks, __, ___, step) => ticks.map((at) => timeOfDay(at, step < 60)) },
      { ...axis, size: 40, space: 24, values: (_, ticks) => ticks.map((value) => compact.format(value)) },
    ],
    series: [{}, ...lines.map((line) => ({
      stroke: colour(line.colour), width: 1.5, points: { show: false }, ...(lines.length === 1 ? { fill: colour(line.colour, "22") } : {}),
    }))],
  };
}

export function Chart({ title, history, lines }: { title: string; history: History | undefined; lines: Line[] }) {
  const samples = useMemo(() => (history ? samplesOf(history) : []), [history]);
  const shown = useRef(history);
  shown.current = history;
  const holder = useRef<HTMLDivElement>(null);
  const [plot, setPlot] = useState<uPlot | null>(null);
  const [cursor, setCursor] = useState<number | null>(null);

  useEffect(() => {
    const element = holder.current;
    if (!element) return;
    let made: uPlot | null = null;
    // The observer also reports the first size.
    const observer = new ResizeObserver(() => {
      if (made) made.setSize({ width: element.clientWidth, height: HEIGHT });
      else setPlot(made = new uPlot(optionsFor(element, lines, () => shown.current, setCursor), undefined, element));
    });
    observer.observe(element);
    return () => {
      observer.disconnect();
      made?.destroy();
    };
  }, []);
  const valuesOf = (line: Line): (number | null)[] => samples.map((sample) => sample[line.of] ?? null);
  useEffect(() => plot?.setData([samples.map(({ at }) => at), ...lines.map(valuesOf)]), [plot, samples]);

  const say = (line: Line, value: number | null | undefined): string =>
    (line.label ? `${line.label} ` : "") + (value === null || value === undefined ? NONE : rounded(value));
  const summary = lines.map((line) =>
    `${say(line, valuesOf(line).at(-1))} now, at most ${rounded(Math.max(0, ...valuesOf(line).map(Number)))}`).join("; ");
  const pointed = cursor === null ? undefined : samples[cursor];
  return (
    <figure class="card chart">
      <figcaption>
        <span>{pointed ? timeOfDay(pointed.at) : title}</span>
        {lines.map((line) => <strong data-colour={line.colour}>{say(line, (pointed ?? samples.at(-1))?.[line.of])}</strong>)}
      </figcaption>
      <div class="plot" ref={holder} role="img" aria-label={`${title}: ${summary}`} />
    </figure>
  );
}
