/** GET /health (HT-01 to HT-03): the health status and a reason, as JSON. */
import type { HttpRequest, HttpResponse } from "#io";
import { alarmName } from "#wire";
import { alarmsOf, linearizableRead, type Probe, serializableRead } from "./probe.ts";

export interface HealthOptions extends Probe {
  /** False for etcd 3.4, whose response has no reason field. */
  readonly hasReason: boolean;
}

export class HealthPage {
  readonly #options: HealthOptions;
  /** Response counts since the start. */
  successes = 0;
  failures = 0;

  constructor(options: HealthOptions) {
    this.#options = options;
  }

  async answer(request: HttpRequest): Promise<HttpResponse> {
    const reason = await problem(this.#options, request.query);
    if (reason === undefined) this.successes += 1;
    else this.failures += 1;
    const status = { health: reason === undefined ? "true" : "false" };
    const body = this.#options.hasReason ? { ...status, reason: reason ?? "" } : status;
    return {
      status: reason === undefined ? 200 : 503,
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    };
  }
}

/** The first problem found, in etcd's wording. */
async function problem(
  options: HealthOptions,
  query: URLSearchParams,
): Promise<string | undefined> {
  const { member } = options;
  const excluded = query.getAll("exclude");
  if (member.rollbackEvidence !== undefined) return `TIME TRAVEL:${member.rollbackEvidence}`;
  for (const { alarm } of alarmsOf(member)) {
    const name = alarmName(alarm);
    if (!excluded.includes(name)) return `ALARM ${name}`;
  }
  const isSerializable = query.get("serializable") === "true";
  if (!isSerializable && member.status().leader === 0n) return "RAFT NO LEADER";
  const failure = isSerializable ? serializableRead(options) : await linearizableRead(options);
  if (failure !== undefined) return `RANGE ERROR:${failure}`;
  // A voter that is rejoining as a learner rejects client requests, so report it as unhealthy.
  const isRejoining = member.findings().some(({ state }) => state === "rejoining");
  return isRejoining && !isSerializable ? "REJOINING AS LEARNER" : undefined;
}
