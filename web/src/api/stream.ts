// What changes, as the server sends it: server-sent events, read by hand because an EventSource cannot send a token.

import { authorization, failure, type Snapshot } from "./api.js";

/** The server says something each second, or waits 8 s for a leader. Longer silence means that it is unreachable. */
const SILENCE_MS = 12_000;

/** The events of which `text` has all of the data, and the rest, which waits for more. */
export function eventsOf(text: string): { data: string[]; rest: string } {
  const events = text.split("\n\n");
  const rest = events.pop() ?? "";
  const data = events.map((event) =>
    event.split("\n").filter((line) => line.startsWith("data: ")).map((line) => line.slice(6)).join("\n"));
  return { data: data.filter(Boolean), rest };
}

/** Calls `on` with each new snapshot. Returns when the server ends the stream, and throws when it is cut off. */
export async function watch(on: (snapshot: Snapshot) => void): Promise<void> {
  const end = new AbortController();
  let silence = setTimeout(() => end.abort(), SILENCE_MS);
  try {
    const response = await fetch("/v1/events", {
      headers: { ...authorization(), Accept: "text/event-stream" }, signal: end.signal,
    });
    if (!response.ok || !response.body) throw await failure(response);
    const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
    let text = "";
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      clearTimeout(silence);
      silence = setTimeout(() => end.abort(), SILENCE_MS);
      const { data, rest } = eventsOf(text + value);
      text = rest;
      for (const one of data) on(JSON.parse(one) as Snapshot);
    }
  } finally {
    clearTimeout(silence);
  }
}
