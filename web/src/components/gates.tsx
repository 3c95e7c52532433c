import type { Gate, Obstacles } from "../api/types.js";
import { plural } from "../lib/text.js";
import { ServerText } from "./basics.js";

function GateList({ gates }: { gates: Gate[] }) {
  return (
    <ul class="gates">{gates.map(({ gate, passed, measured, detail, remedy }) => (
      <li key={gate}>
        <strong>{gate}</strong>
        <span class={passed ? "good" : "closed"}>{measured === false ? "unmeasured" : !passed ? "closed" : detail.startsWith("not checked,") ? "–" : "open"}</span>
        <span><span class="quiet"><ServerText text={detail} /></span>{remedy && <span class="remedy">To open it: <ServerText text={remedy} /></span>}</span>
      </li>
    ))}</ul>
  );
}

/** The gates that a failover would pass. */
export function ObstacleList({ obstacles }: { obstacles: Obstacles }) {
  return <GateList gates={obstacles.map((one) => ({ ...one, passed: false }))} />;
}

/** The closed gates are always shown. The open ones are folded. */
export function Gates({ gates }: { gates: Gate[] }) {
  const open = gates.filter(({ passed }) => passed);
  const closed = gates.filter(({ passed }) => !passed);
  return <>
    {closed.length > 0 && <GateList gates={closed} />}
    {open.length > 0 && (
      <details>
        <summary>{closed.length === 0 ? `All gates are open (${open.length})` : `${plural(open.length, "other gate is", "other gates are")} open`}</summary>
        <GateList gates={open} />
      </details>
    )}
  </>;
}
