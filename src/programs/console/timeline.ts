/**
 * Collects the events that the console lists. Some are recorded by members and agents. Others, such
 * as elections, are detected by comparing each poll of the cluster with the previous poll.
 */
import type { MemberRow } from "#assessment";
import type { RepairEventRow } from "#verdict";
import type { FleetView, TimelineEvent } from "./api.ts";

const EVENTS_MAX = 500;

type Row = Pick<MemberRow, "id" | "name" | "role" | "term" | "alarms">;
type Observed = { readonly atMs: number; readonly assessment: { readonly rows: readonly Row[] } };

export class Timeline {
  /** The events, keyed by their JSON to drop duplicates: members report an event repeatedly. */
  readonly #events = new Map<string, TimelineEvent>();
  #term = 0;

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

  observe(now: Observed, before: Observed | undefined): void {
    const at = new Date(now.atMs).toISOString();
    const { rows } = now.assessment;
    const earlier = before?.assessment.rows ?? rows;
    for (const { id, name } of earlier) {
      if (rows.some((row) => row.id === id)) continue;
      this.#add({ at, kind: "membership", text: `${name} was removed from the cluster` });
    }
    for (const row of rows) {
      const was = earlier.find(({ id }) => id === row.id);
      for (const [kind, text] of changesOf(row, was)) this.#add({ at, kind, text });
    }
    const leaders = rows.filter(({ role }) => role === "leader");
    const { name, term = 0 } = leaders.sort((a, b) => (b.term ?? 0) - (a.term ?? 0))[0] ?? {};
    if (name === undefined || term === this.#term) return;
    const verb = this.#term === 0 ? "is the leader" : "was elected leader";
    this.#add({ at, kind: "election", text: `${name} ${verb} in term ${term}` });
    this.#term = term;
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
