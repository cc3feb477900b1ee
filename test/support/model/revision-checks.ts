/**
 * Checks that the clients of one endpoint never see its revision go backwards. A serializable read
 * may be behind other clients, but not behind its own client's calls. A restart may lose
 * revisions, so each process needs a name of its own.
 */
import type { Call, Problem, RunRecord, WatchRecord } from "./history.ts";
import { name } from "./linearizable.ts";

const CHECK = "monotonic revisions";
const PROBLEMS_MAX = 10;

/** A response that arrived at position `at`, or with `requester`, one that was requested there. */
interface Sighting {
  readonly at: number;
  /** A member, or one client's connection to it. */
  readonly member: string;
  readonly revision: number;
  readonly requester?: () => string;
}

export function revisionProblems({ calls, watches }: RunRecord): Problem[] {
  const sightings = [...calls.flatMap(ofCall), ...watches.flatMap(ofWatch)];
  const highest = new Map<string, number>();
  const texts: string[] = [];
  for (const { member, revision, requester } of sightings.sort((a, b) => a.at - b.at)) {
    const seen = highest.get(member) ?? 0;
    if (requester === undefined) highest.set(member, Math.max(seen, revision));
    else if (revision < seen)
      texts.push(`${requester()} was told revision ${revision} after ${seen}`);
  }
  texts.push(...watches.flatMap(backwardProgress));
  return texts.slice(0, PROBLEMS_MAX).map((text) => ({ check: CHECK, text }));
}

function ofCall(call: Call): Sighting[] {
  const { member, request, outcome } = call;
  // Their revisions are not recorded.
  if (request.kind === "alarm" || request.kind === "defragment") return [];
  if (outcome.kind !== "ok") return [];
  const { revision } = outcome.response;
  const connection = `${member} ${call.client}`;
  const isLocal = request.kind === "kv" && request.isSerializable;
  const requester = (): string => name(call);
  return [
    { at: call.calledAt, member: isLocal ? connection : member, revision, requester },
    { at: call.returnedAt, member, revision },
    { at: call.returnedAt, member: connection, revision },
  ];
}

function ofWatch(watch: WatchRecord): Sighting[] {
  const { member, openedAt, createdRevision, responses } = watch;
  if (createdRevision === undefined) return [];
  return [
    { at: openedAt, member, revision: createdRevision, requester: () => nameOf(watch) },
    ...responses.map(({ at, revision }) => ({ at, member, revision })),
  ];
}

/** A client resumes after a progress notification, so one that goes back would repeat events. */
function backwardProgress(watch: WatchRecord): string[] {
  let seen = watch.createdRevision ?? 0;
  for (const { revision, isProgress } of watch.responses) {
    if (isProgress && revision < seen) {
      return [`${nameOf(watch)} was told progress ${revision} after ${seen}`];
    }
    seen = Math.max(seen, revision);
  }
  return [];
}

function nameOf({ client, member, request }: WatchRecord): string {
  return `watch of ${client} on ${member} (${request.key} from ${request.startRevision})`;
}
