// Numbers, times and names as people read them.

export function count(value: number): string {
  return value.toLocaleString("en-GB");
}

export function plural(value: number, one: string, many = `${one}s`): string {
  return `${count(value)} ${value === 1 ? one : many}`;
}

/** 0.4 s, 12 s, 3 min, 2 h 5 min, 4 days. */
export function duration(seconds: number): string {
  if (seconds < 10) return `${seconds.toFixed(1)} s`;
  if (seconds < 120) return `${Math.round(seconds)} s`;
  const minutes = Math.round(seconds / 60);
  if (minutes < 120) return `${minutes} min`;
  const hours = Math.floor(minutes / 60);
  return hours < 48 ? `${hours} h ${minutes % 60} min` : `${Math.round(hours / 24)} days`;
}

export function ago(iso: string, now = Date.now()): string {
  return `${duration(Math.max(0, (now - Date.parse(iso)) / 1000))} ago`;
}

/** All times are in UTC, as in the terminal and the log. */
export function timeOfDay(seconds: number, hasSeconds = true): string {
  return new Date(seconds * 1000).toISOString().slice(11, hasSeconds ? 19 : 16);
}

/** 2026-11-22 16:00:00 UTC */
export function dateOf(time: string | number, fraction = ""): string {
  return `${new Date(time).toISOString().slice(0, 19).replace("T", " ")}${fraction} UTC`;
}

/** Rewrites the times in a sentence of the server. Quoted values and commands may be the application's data, and stay. */
export function withReadableTimes(text: string): string {
  return text.replace(/`[^`]*`|\B'(?:[^']|'')*'|(?<= )(\d{4}-\d\d-\d\d)T(\d\d:\d\d:\d\d)Z/g,
    (all, day?: string, time?: string) => (day && time ? `${day} ${time} UTC` : all));
}

/** As in CQL: 'O''Neill, Inc.' */
export const quoted = (value: string): string => `'${value.replaceAll("'", "''")}'`;

/** Splits the server's "VALUE written MICROSECONDS expires SECONDS" into the value and its times as dates. */
export function cellOf(text: string): string[] {
  // A longer number is no date: a client may use any number as a timestamp.
  const [, value = text, micros, expires] = /^(.*?)(?: written (\d{1,17}))?(?: expires (\d{1,11}))?$/s.exec(text) ?? [];
  const digits = micros?.padStart(7, "0");
  return [
    value,
    ...(digits ? [`written ${dateOf(1000 * Number(digits.slice(0, -6)), `.${digits.slice(-6)}`)}`] : []),
    ...(expires ? [`expires ${dateOf(1000 * Number(expires))}`] : []),
  ];
}

export function millis(value: number): string {
  return value < 10 ? `${value.toFixed(1)} ms` : `${count(Math.round(value))} ms`;
}

/** in_step → in step. Phases and gates keep their names, because commands and the manual have them so. */
export function words(name: string): string {
  return name.replaceAll("_", " ");
}

/** A long name keeps both of its ends, which tell more than its middle. */
export function shorten(name: string, most = 28): string {
  if (name.length <= most) return name;
  const head = Math.ceil((most - 1) * 0.6);
  return `${name.slice(0, head)}…${name.slice(name.length - (most - 1 - head))}`;
}

export function mebibytes(bytes: number): string {
  return `${(bytes / 2 ** 20).toFixed(1)} MiB`;
}

/** a, b, c and 12 more */
export function listed(names: string[], most: number, total = names.length): string {
  const shown = names.slice(0, most);
  return shown.join(", ") + (total > shown.length ? ` and ${count(total - shown.length)} more` : "");
}

export function capitalised(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** "0.2.0 (8aa4295)". A build may not know its commit. */
export const build = (version: string, commit: string | null): string => (commit ? `${version} (${commit})` : version);
