/** GET /health (HT-01 to HT-03): the health status and a reason, as JSON. */
import type { HttpRequest, HttpResponse } from "#io";
import type { Member } from "#member";
import { alarmName } from "#wire";
import { alarmsOf, isFenced, linearizableRead, type Probe, serializableRead } from "./probe.ts";

export interface HealthOptions extends Probe {
  /** Whether the response has a `reason` field. False when behaving as etcd 3.4. */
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

function problem(probe: Probe, query: URLSearchParams): Promise<string | undefined> {
  const { member } = probe;
  const excluded = query.getAll("exclude");
  if (query.get("serializable") !== "true") {
    return healthProblem(member, excluded, () => linearizableRead(probe));
  }
  return Promise.resolve(localProblem(member, excluded) ?? rangeError(serializableRead(probe)));
}

/** Returns the first health problem in etcd's wording, if any. Ignores the `excluded` alarms. */
export async function healthProblem(
  member: Member,
  excluded: readonly string[],
  read: () => Promise<string | undefined>,
): Promise<string | undefined> {
  const failure =
    localProblem(member, excluded) ??
    (member.status().leader === 0n ? "RAFT NO LEADER" : rangeError(await read()));
  if (failure !== undefined) return failure;
  // A voter that is rejoining as a learner rejects client requests, so report it as unhealthy.
  const isRejoining = member.faults().some(({ state }) => state === "rejoining");
  return isRejoining ? "REJOINING AS LEARNER" : undefined;
}

function localProblem(member: Member, excluded: readonly string[]): string | undefined {
  if (member.rollbackEvidence !== undefined) return `TIME TRAVEL:${member.rollbackEvidence}`;
  if (isFenced(member)) return "FENCED";
  const names = alarmsOf(member).map(({ alarm }) => alarmName(alarm));
  const name = names.find((one) => !excluded.includes(one));
  return name && `ALARM ${name}`;
}

function rangeError(failure: string | undefined): string | undefined {
  return failure && `RANGE ERROR:${failure}`;
}
