// Lines without axes. What they show is also said in words: the newest value beside the name, the highest in the label.

import { h } from "../lib/dom.js";
import type { Sample } from "../lib/history.js";

export interface Line { name: string; pick: (sample: Sample) => number | null }

const WIDTH = 200, HEIGHT = 40, MARGIN = 2;

/** The path of one line. A stretch without a value is a gap. */
export function pathOf(samples: Sample[], pick: Line["pick"], most: number): string {
  const begin = samples[0]?.at ?? 0;
  const span = Math.max(1, (samples.at(-1)?.at ?? 1) - begin);
  let pen = "M";
  return samples.map((sample) => {
    const value = pick(sample);
    if (value === null) {
      pen = "M";
      return "";
    }
    const x = ((sample.at - begin) / span) * WIDTH;
    const y = HEIGHT - MARGIN - (value / most) * (HEIGHT - 2 * MARGIN);
    const point = `${pen}${x.toFixed(1)} ${y.toFixed(1)}`;
    pen = "L";
    return point;
  }).join("");
}

/** Several lines share one scale, so that they can be compared. */
export function chart(label: string, samples: Sample[], say: (value: number) => string, lines: Line[]): Element {
  const drawn = lines.map(({ name, pick }) => {
    const values = samples.map(pick).filter((value) => value !== null);
    return { name, pick, newest: samples.length > 0 ? pick(samples[samples.length - 1] as Sample) : null, most: Math.max(0, ...values) };
  });
  const most = Math.max(...drawn.map((line) => line.most), 1e-9);
  const now = (line: (typeof drawn)[number]): string => (line.newest === null ? "–" : say(line.newest));
  const words = drawn.map((line) => `${line.name ? `${line.name} ` : ""}now ${now(line)}, at most ${say(line.most)}`).join("; ");
  return h("figure.chart", { "data-key": `chart ${label}` },
    h("figcaption", {}, label,
      drawn.map((line, i) => h("strong", { "data-line": i }, line.name ? `${line.name} ` : null, now(line)))),
    h("svg", { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img", "aria-label": `${label}: ${words}` },
      drawn.map((line, i) => h("path", { d: pathOf(samples, line.pick, most), "data-line": i, "vector-effect": "non-scaling-stroke" }))));
}
