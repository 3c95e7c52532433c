import type { Phase, Side } from "../api/types.js";

export const PHASES: readonly Phase[] = ["source_only", "shadow_async", "shadow_sync", "target_primary", "target_only"];
export const SIDES: readonly Side[] = ["source", "target"];

export const otherOf = (side: Side): Side => (side === "source" ? "target" : "source");

export function primaryOf(phase: Phase): Side {
  return phase === "target_primary" || phase === "target_only" ? "target" : "source";
}

export function shadowOf(phase: Phase): Side | null {
  if (phase === "source_only" || phase === "target_only") return null;
  return phase === "target_primary" ? "source" : "target";
}
