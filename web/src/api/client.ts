// The dashboard's requests. The compiler checks their paths, parameters and bodies against openapi.json.

import createClient from "openapi-fetch";

import type { paths } from "./schema.js";
import type {
  Change, ChangeOptions, Expectation, FailoverRequest, OverviewQuery, Pace, Phase, Problem, RolloutRequest, ScopeRequest, VerifyOptions,
} from "./types.js";

/** A follower waits up to 8 s for a leader before it refuses a request. */
const OVERVIEW_TIMEOUT_MS = 12_000;
const TOKEN_KEY = "penumbra.token";

/** A response with an error status. */
export class ApiError extends Error {
  constructor(readonly status: number, readonly problem: Partial<Problem>) {
    super(problem.error?.message ?? `The server sent status ${status}.`);
  }
}

export const token = {
  get: (): string | null => sessionStorage.getItem(TOKEN_KEY),
  set: (value: string): void => sessionStorage.setItem(TOKEN_KEY, value),
};

/** The server does not execute a request that it refuses with 429, so the request can be sent again. */
async function send(request: Request): Promise<Response> {
  const bearer = token.get();
  if (bearer) request.headers.set("Authorization", `Bearer ${bearer}`);
  const response = await fetch(request.clone());
  if (response.status !== 429) return response;
  await new Promise((resolve) => setTimeout(resolve, 1000 * Number(response.headers.get("Retry-After") ?? 1)));
  return fetch(request);
}

const { GET, POST, DELETE } = createClient<paths>({ baseUrl: location.origin, fetch: send });

async function bodyOf<Body>(call: Promise<{ data?: Body; error?: unknown; response: Response }>): Promise<Body> {
  const { data, error, response } = await call;
  if (data !== undefined) return data;
  // A load balancer in front of the server may send text.
  throw new ApiError(response.status, typeof error === "object" && error !== null ? error : {});
}

export type ChangeCommand = { verb: "switch"; to: Phase } | { verb: "reverse" | "complete" | "cancel" };

const named = (migration: string) => ({ params: { path: { migration } } });
const firstOf = (migration: string) => ({ params: { path: { migration }, query: { limit: 50 } } });

const COMPARISON_POLL_MS = 1000;
const job = (id: number) => bodyOf(GET("/v1/jobs/{job}", { params: { path: { job: id } } }));

/** The verify before target_only may outlast the request. The change is then sent again when that verify has ended. */
async function change(name: string, command: ChangeCommand, body: ChangeOptions & { comparison?: number }): Promise<Change> {
  try {
    return await (command.verb === "switch"
      ? bodyOf(POST("/v1/migrations/{migration}/switch", { ...named(name), body: { ...body, to: command.to } }))
      : bodyOf(POST(`/v1/migrations/{migration}/${command.verb}`, { ...named(name), body })));
  } catch (thrown) {
    const comparison = thrown instanceof ApiError ? thrown.problem.comparison : undefined;
    if (comparison === undefined || comparison === body.comparison) throw thrown;
    while ((await job(comparison)).state === "running") await new Promise((resolve) => setTimeout(resolve, COMPARISON_POLL_MS));
    return change(name, command, { ...body, comparison });
  }
}

export const api = {
  overview: (query: OverviewQuery) =>
    bodyOf(GET("/v1/overview", { params: { query }, signal: AbortSignal.timeout(OVERVIEW_TIMEOUT_MS) })),
  history: (seconds: number) => bodyOf(GET("/v1/history", { params: { query: { seconds } } })),
  check: () => bodyOf(GET("/v1/check")),
  failover: (body: FailoverRequest) => bodyOf(POST("/v1/failover", { body })),

  migration: (name: string) => bodyOf(GET("/v1/migrations/{migration}", named(name))),
  create: (name: string, scope: ScopeRequest) => bodyOf(POST("/v1/migrations", { body: { name, ...scope } })),
  edit: (name: string, body: ScopeRequest) => bodyOf(POST("/v1/migrations/{migration}/edit", { ...named(name), body })),
  remove: (name: string) => bodyOf(DELETE("/v1/migrations/{migration}", named(name))),
  audit: (name: string) => bodyOf(GET("/v1/migrations/{migration}/audit", firstOf(name))),
  change,

  copy: (name: string) => bodyOf(POST("/v1/migrations/{migration}/copy", { ...named(name), body: {} })),
  verify: (name: string, body: VerifyOptions = {}) => bodyOf(POST("/v1/migrations/{migration}/verify", { ...named(name), body })),
  jobsOf: (migration: string) => bodyOf(GET("/v1/jobs", { params: { query: { migration, limit: 1 } } })),
  job,
  commandJob: (job: number, verb: "pause" | "resume" | "stop") => bodyOf(POST(`/v1/jobs/{job}/${verb}`, { params: { path: { job } } })),
  pace: (job: number, body: Pace) => bodyOf(POST("/v1/jobs/{job}/pace", { params: { path: { job } }, body })),

  rejected: (name: string) => bodyOf(GET("/v1/migrations/{migration}/set-aside", firstOf(name))),
  resendRejected: (name: string, verb: "retry" | "resync") =>
    bodyOf(POST(`/v1/migrations/{migration}/set-aside/${verb}`, { ...named(name), body: {} })),
  dropRejected: (name: string, expect: Expectation) =>
    bodyOf(POST("/v1/migrations/{migration}/set-aside/drop", { ...named(name), body: { all: true, confirm: name, expect } })),
  atRisk: (migration: string) => bodyOf(GET("/v1/at-risk", { params: { query: { migration } } })),
  dropAtRisk: (migration: string, expect: Expectation) => bodyOf(POST("/v1/at-risk/drop", { body: { migration, expect } })),

  rollouts: () => bodyOf(GET("/v1/rollouts")),
  startRollout: (body: RolloutRequest) => bodyOf(POST("/v1/rollouts", { body })),
  rolloutPlan: (rollout: number) => bodyOf(GET("/v1/rollouts/{rollout}", { params: { path: { rollout } } })),
  rolloutEvents: (rollout: number, after: number) =>
    bodyOf(GET("/v1/rollouts/{rollout}", { params: { path: { rollout }, query: { after } } })),
  commandRollout: (rollout: number, verb: "pause" | "resume" | "cancel") =>
    bodyOf(POST(`/v1/rollouts/{rollout}/${verb}`, { params: { path: { rollout } } })),
};
