// Short names for the types that `npm run types` generates from src/admin/openapi.json.

import type { components, paths } from "./schema.js";

type Schemas = components["schemas"];
type JsonOf<Message> = NonNullable<Message> extends { content: { "application/json": infer Body } } ? Body : never;

export type AtRisk = Schemas["AtRisk"];
export type AuditEntry = Schemas["Audit"];
export type Change = Schemas["Change"];
export type Cluster = Schemas["Cluster"];
export type Expectation = Schemas["Expectation"];
export type Failover = Schemas["Failover"];
export type Fleet = Schemas["Fleet"];
export type Gate = Schemas["Gate"];
export type History = Schemas["History"];
export type Job = Schemas["Job"];
export type Mark = History["marks"][number];
export type Migration = Schemas["Migration"];
export type Obstacles = Schemas["Obstacles"];
export type Outlook = Schemas["FailoverOutlook"];
export type Overview = Schemas["Overview"];
export type Phase = Schemas["Phase"];
/** The body of every refusal. Only a refused change of phase has gates. */
export type Problem = Schemas["RefusedChange"];
export type Reads = Schemas["Reads"];
export type Rejected = Schemas["SetAside"];
export type RejectedReport = Schemas["SetAsideReport"];
export type Rollout = Schemas["Rollout"];
export type Severity = Schemas["Severity"];
export type Shadow = NonNullable<NonNullable<Status["serving"]>["shadows"]>[number];
export type Side = Failover["to"];
export type Status = Schemas["Status"];

export type OverviewQuery = NonNullable<paths["/v1/overview"]["get"]["parameters"]["query"]>;
export type FailoverRequest = JsonOf<paths["/v1/failover"]["post"]["requestBody"]>;
export type RolloutRequest = JsonOf<paths["/v1/rollouts"]["post"]["requestBody"]>;
export type ScopeRequest = Omit<JsonOf<paths["/v1/migrations"]["post"]["requestBody"]>, "name">;
export type ChangeOptions = JsonOf<paths["/v1/migrations/{migration}/reverse"]["post"]["requestBody"]>;
export type VerifyOptions = JsonOf<paths["/v1/migrations/{migration}/verify"]["post"]["requestBody"]>;
export type Pace = JsonOf<paths["/v1/jobs/{job}/pace"]["post"]["requestBody"]>;
