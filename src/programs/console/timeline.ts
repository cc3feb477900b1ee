/**
 * Collects the events that the console lists. Some are recorded by members and agents. Others, such
 * as elections, are detected by comparing each poll of the cluster with the previous poll.
 */
import type { MemberRow } from "#assessment";
import type { Assessment, RepairEventRow } from "#verdict";
import type { FleetView, TimelineEvent } from "./api.ts";

const EVENTS_MAX = 500;

type Row = Pick<MemberRow, "id" | "name" | "role" | "term" | "alarms">;
interface Observed {
  readonly atMs: number;
  readonly assessment: Pick<Assessment, "failureTolerance" | "leader"> & {
    readonly rows: readonly Row[];
  };
  /** The members in the order of the rows. */
  readonly poll: {
    readonly members: readonly { readonly member: { readonly peerUrls: readonly string[] } }[];
  };
}

export class Timeline {
  /** The events, keyed by their JSON to drop duplicates: members report an event repeatedly. */
  readonly #events = new Map<string, TimelineEvent>();
  #term = 0;
  #isSilent = false;
  #hasQuorum = true;

  /** Newest first. */
  get events(): TimelineEvent[] {
    return [...this.#events.values()]
      .reverse()
      .sort((a, b) => Date.parse(b.at) - Date.parse(a.at))
      .slice(0, EVENTS_MAX);
  }

  addRepairs(events: readonly RepairEventRow[]): void {
    for (const { member, at, kind, found, why, done } of events) {
      const detail = `Reason: ${why}. Action: ${done}.`;
      this.#add({
        at,
        kind: "integrity",
        text: `${member}, ${kind}: ${found}`,
        detail,
      });
    }
  }

  addFleet({ events }: FleetView): void {
    for (const { at, text } of events) this.#add({ at, kind: "fleet", text });
  }

  /** Records that reads have begun to fail or to work. That is seen sooner than a poll ends. */
  observeService(atMs: number, isServing: boolean): void {
    const text = `The console's reads ${isServing ? "work again" : "began to fail"}`;
    this.#add({ at: new Date(atMs).toISOString(), kind: "availability", text });
  }

  /** Records a poll to which no member responded. */
  observeSilence(atMs: number, detail: string): void {
    if (this.#isSilent) return;
    this.#isSilent = true;
    const at = new Date(atMs).toISOString();
    this.#add({
      at,
      kind: "availability",
      text: "The console lost contact with all members",
      detail,
    });
  }

  observe(now: Observed, before: Observed | undefined): void {
    const at = new Date(now.atMs).toISOString();
    const { rows } = now.assessment;
    if (this.#isSilent) {
      this.#add({ at, kind: "availability", text: "The console reaches the cluster again" });
    }
    this.#isSilent = false;
    const earlier = before?.assessment.rows ?? rows;
    for (const { id, name } of earlier) {
      if (rows.some((row) => row.id === id)) continue;
      this.#add({ at, kind: "membership", text: `${name} was removed from the cluster` });
    }
    for (const [index, row] of rows.entries()) {
      const was = earlier.find(({ id }) => id === row.id);
      // A member has no name until it has started.
      const urls = now.poll.members[index]?.member.peerUrls.join(", ");
      const name = row.name === row.id ? `The member at ${urls} (ID ${row.id})` : row.name;
      if (was !== undefined && was.name !== row.name && was.name === row.id) {
        this.#add({ at, kind: "membership", text: `${name} (ID ${row.id}) has started` });
      }
      for (const [kind, text] of changesOf({ ...row, name }, was)) this.#add({ at, kind, text });
    }
    this.#observeQuorum(at, now.assessment);
    const leaders = rows.filter(({ role }) => role === "leader");
    const { name, term = 0 } = leaders.sort((a, b) => (b.term ?? 0) - (a.term ?? 0))[0] ?? {};
    if (name === undefined || term === this.#term) return;
    const verb = this.#term === 0 ? "is the leader" : "was elected leader";
    this.#add({ at, kind: "election", text: `${name} ${verb} in term ${term}` });
    this.#term = term;
  }

  #observeQuorum(at: string, { failureTolerance, leader, rows }: Observed["assessment"]): void {
    const hasQuorum = this.#hasQuorum
      ? failureTolerance >= 0
      : failureTolerance >= 0 && leader !== undefined;
    if (hasQuorum === this.#hasQuorum) return;
    this.#hasQuorum = hasQuorum;
    if (hasQuorum)
      return this.#add({ at, kind: "availability", text: "The cluster has a quorum again" });
    const silent = rows.filter(({ role }) => role === "silent").map(({ name }) => name);
    const absent = silent.length === 0 ? "" : ` No response from ${silent.sort().join(", ")}.`;
    const detail = `Writes and linearizable reads fail.${absent}`;
    this.#add({ at, kind: "availability", text: "The cluster lost its quorum", detail });
  }

  #add(event: TimelineEvent): void {
    this.#events.set(JSON.stringify(event), event);
    if (this.#events.size <= 2 * EVENTS_MAX) return;
    const kept = this.events.reverse();
    this.#events.clear();
    for (const one of kept) this.#events.set(JSON.stringify(one), one);
  }
}

function* changesOf(
  { name, role, alarms }: Row,
  was: Row | undefined,
): Generator<[TimelineEvent["kind"], string]> {
  if (was === undefined) return yield ["membership", `${name} was added to the cluster`];
  if (
    (was.role === "learner" || was.role === "replica") &&
    (role === "follower" || role === "leader")
  ) {
    yield ["membership", `${name} was promoted to a voting member`];
  }
  if ((role === "silent") !== (was.role === "silent")) {
    yield [
      "availability",
      `${name} ${role === "silent" ? "stopped responding" : "responds again"}`,
    ];
  }
  for (const alarm of new Set(alarms)) {
    if (!was.alarms.includes(alarm)) yield ["alarm", `${name} raised the alarm ${alarm}`];
  }
  for (const alarm of new Set(was.alarms)) {
    if (!alarms.includes(alarm)) yield ["alarm", `${name} no longer reports the alarm ${alarm}`];
  }
}
