/** Merges the watch events of all members into one history, and diagnoses members that differ. */
import type {
  Call,
  HistoryEvent,
  Problem,
  Recorder,
  WatchRecord,
} from "../../support/model/history.ts";
import { sameEvents } from "../../support/model/replay.ts";

type ByRevision = ReadonlyMap<number, readonly HistoryEvent[]>;

/** The largest revision offset between two histories that is searched for. */
const SHIFT_MAX = 2_000;
/** This many matching revisions in a row prove that one history is a shifted copy of another. */
const ALIKE_MIN = 10;

/** A member continues counting from an older revision than the others. */
export const REVISION_WENT_BACK = "revision went back";
/** A member lacks the writes of a transaction that also read an old revision. */
export const TRANSACTION_LACKING = "transaction lacking";

/** Returns the history, and one problem for each member that reported a different one. */
export function chronicleOf({ watches, calls }: Pick<Recorder, "watches" | "calls">): {
  chronicle: Map<number, readonly HistoryEvent[]>;
  problems: Problem[];
} {
  const chronicle = new Map<number, readonly HistoryEvent[]>();
  const others = new Map<string, Map<number, readonly HistoryEvent[]>>();
  for (const watch of watches) {
    if (watch.client !== "historyWatcher") continue;
    for (const [revision, events] of byRevision(watch)) {
      const known = chronicle.get(revision);
      if (known === undefined) chronicle.set(revision, events);
      else if (!sameEvents(known, events)) {
        const other = others.get(watch.member) ?? new Map<number, readonly HistoryEvent[]>();
        others.set(watch.member, other.set(revision, events));
      }
    }
  }
  const problems = Array.from(others, ([member, other]) => {
    return difference(member, { other, chronicle, calls });
  });
  return { chronicle, problems };
}

function difference(
  member: string,
  found: { other: ByRevision; chronicle: ByRevision; calls: readonly Call[] },
): Problem {
  const { other, chronicle, calls } = found;
  const from = Math.min(...other.keys());
  const what = `${other.size} revisions from ${from} on ${member} are not what another member showed`;
  const shift = shiftOf(other, chronicle);
  if (shift === undefined) return { check: "members differ", text: what };
  const [count, way] = [Math.abs(shift), shift > 0 ? "later" : "earlier"];
  const text = `${what}: others showed the same ${count} ${way}`;
  const lacking = (shift > 0 ? chronicle : other).get(from) ?? [];
  const call = calls.find((each) => readsOldAndWrites(each, lacking));
  if (call === undefined) return { check: REVISION_WENT_BACK, text };
  const asked = `${call.member} was asked for what is lacking, and answered ${call.outcome.kind}`;
  return { check: TRANSACTION_LACKING, text: `${text}; ${asked}` };
}

function readsOldAndWrites({ request }: Call, events: readonly HistoryEvent[]): boolean {
  if (request.kind !== "kv") return false;
  const all = [...request.success, ...request.failure];
  if (!all.some((each) => each.kind === "range" && each.revision > 0)) return false;
  // Values are unique, so a matching value identifies the call that wrote it.
  return all.some((each) => {
    return each.kind === "put" && events.some(({ pair }) => pair.value === each.value);
  });
}

/** The revision offset between two histories that are otherwise the same, if there is one. */
function shiftOf(other: ByRevision, chronicle: ByRevision): number | undefined {
  const some = [...other].slice(0, ALIKE_MIN);
  if (some.length < ALIKE_MIN) return undefined;
  for (let far = 1; far <= SHIFT_MAX; far += 1) {
    for (const shift of [far, -far]) {
      if (some.every(([at, events]) => sameWrites(events, chronicle.get(at + shift)))) return shift;
    }
  }
  return undefined;
}

function sameWrites(a: readonly HistoryEvent[], b: readonly HistoryEvent[] = []): boolean {
  const textOf = ({ type, pair }: HistoryEvent): string => `${type} ${pair.key} ${pair.value}`;
  return a.map(textOf).join() === b.map(textOf).join();
}

function byRevision({ responses }: WatchRecord): ByRevision {
  const found = new Map<number, HistoryEvent[]>();
  for (const { events } of responses) {
    for (const event of events) {
      const { modRevision } = event.pair;
      const list = found.get(modRevision) ?? [];
      found.set(modRevision, list);
      list.push(event);
    }
  }
  return found;
}
