/**
 * Lists the recent changes under a prefix, newest first. The API has only watches for that, which
 * run forwards. So each call replays one window of revisions, and proposes the window before it: a
 * wider one if it found little. If there was too much to replay, it bisects what is left.
 */
import { type Client, CompactedError, type WatchEvent } from "#client";
import type { ChangeView, ResponseOf, RevisionWindow } from "./api.ts";
import { currentRevision, watchPrefix } from "./keys.ts";
import type { Monitor } from "./monitor.ts";
import { type RequestFields, RequestRefused } from "./request.ts";
import { excerptOf } from "./values.ts";

/** etcd sends 1 000 revisions at a time, and scans all later ones each time. So one must do. */
const WINDOW = { revisionsFirst: 200, growth: 16, events: 999, bytes: 16 * 1024 * 1024 };
const CHANGES_MAX = 50;
const KEYS_SHOWN = 5;
const REPLAY_MS_MAX = 12_000;
const PROGRESS_MS = 50;
/** An empty store has revision 1. */
const FIRST_WRITE = 2;

/** Earlier releases of etcd report a watch's progress too early, or never. */
const EXACT_PROGRESS = /^3\.(?:4\.(?:3[1-9]|[4-9]\d)|5\.(?:1[3-9]|[2-9]\d)|(?:[6-9]|\d\d)\.)/;
/** Those releases replay this many revisions well within the pause that is taken for the end. */
const QUICK_REVISIONS = 20_000;

type Replay =
  | { readonly events: WatchEvent[]; readonly isGuessed?: boolean }
  | { readonly overflowsAt: number };

export async function readChanges(
  client: Client,
  { revisionTimes: times, versions }: Pick<Monitor, "revisionTimes" | "versions">,
  fields: RequestFields,
  signal: AbortSignal,
): Promise<ResponseOf<"changes">> {
  const prefix = fields.key("prefix");
  const askedMs = Date.now();
  const revision = await currentRevision(client, prefix);
  times.note(revision, askedMs, Date.now());
  const last = Math.min(fields.count("last") || revision, revision);
  const width = fields.count("width") || WINDOW.revisionsFirst;
  let first = Math.max(last - width + 1, FIRST_WRITE);
  let compacted: number | undefined;
  const isExact = versions.length > 0 && versions.every((one) => EXACT_PROGRESS.test(one));
  let replayed: Replay = { events: [] };
  while (first <= last) {
    try {
      replayed = await replay(client, prefix, { first, last, isExact }, signal);
      break;
    } catch (error) {
      if (!(error instanceof CompactedError) || error.compactRevision < first) throw error;
      compacted = error.compactRevision;
      first = compacted + 1;
    }
  }
  if ("overflowsAt" in replayed) {
    return {
      changes: [],
      revision,
      next: upperHalf(replayed.overflowsAt, last),
      compacted: undefined,
    };
  }
  const all = [...Map.groupBy(replayed.events, ({ kv }) => kv.modRevision)];
  const changes = all
    .slice(-CHANGES_MAX)
    .reverse()
    .map(([at, events]) => ({ revision: at, time: times.timeOf(at), ...summaryOf(events) }));
  const omitted =
    replayed.isGuessed && revision - first > QUICK_REVISIONS
      ? `This release of etcd does not confirm that it has sent all changes up to revision ${last}.`
      : undefined;
  const oldest = changes.at(-1)?.revision ?? first;
  if (all.length > CHANGES_MAX) {
    const next = { last: oldest - 1, width: 2 * (last - oldest + 1) };
    return { changes, revision, next, compacted: undefined, omitted };
  }
  const isOver = compacted !== undefined || first <= FIRST_WRITE;
  const busy = fields.has("busy") ? fields.count("busy") : undefined;
  const wider = { last: first - 1, width: width * (busy === undefined ? WINDOW.growth : 2) };
  const isFar = busy !== undefined && wider.last - busy > WINDOW.revisionsFirst;
  const next = isOver ? undefined : isFar ? upperHalf(busy, wider.last) : wider;
  return { changes, revision, next, compacted, omitted };
}

function upperHalf(busy: number, last: number): RevisionWindow {
  return { last, width: Math.ceil((last - busy) / 2), busy };
}

/** The events of the revisions from `first` to `last`, unless they exceed the window's limits. */
async function replay(
  client: Client,
  prefix: Buffer,
  { first, last, isExact }: { first: number; last: number; isExact: boolean },
  signal: AbortSignal,
): Promise<Replay> {
  const watch = watchPrefix(client, prefix, { startRevision: first, progressNotify: true, signal });
  let hasPaused = false;
  const asking = setInterval(() => {
    hasPaused ||= !isExact && !watch.isStale;
    if (hasPaused) watch.cancel();
    else client.requestProgress();
  }, PROGRESS_MS);
  const limit = setTimeout(() => watch.cancel(), REPLAY_MS_MAX);
  const events: WatchEvent[] = [];
  let bytes = 0;
  try {
    for await (const batch of watch) {
      if (isExact && batch.kind === "progress" && batch.header.revision >= last) return { events };
      for (const event of batch.events) {
        if (event.kv.modRevision > last) return { events };
        events.push(event);
        bytes += event.kv.key.length + event.kv.value.length;
      }
      const reached = events.at(-1)?.kv.modRevision ?? 0;
      if (reached === last) return { events };
      if (events.length > WINDOW.events || bytes > WINDOW.bytes) return { overflowsAt: reached };
    }
  } finally {
    clearInterval(asking);
    clearTimeout(limit);
    watch.cancel();
  }
  if (hasPaused) return { events, isGuessed: watch.nextRevision <= last };
  const text = `The cluster did not send revisions ${first} to ${last} in time.`;
  throw new RequestRefused("unavailable", `${text} See the Cluster page for the cause.`);
}

function summaryOf(events: readonly WatchEvent[]): Omit<ChangeView, "revision" | "time"> {
  const names = events.map(({ kv }) => kv.key.toString("latin1")).sort();
  const deletes = events.filter(({ type }) => type === "delete").length;
  return {
    puts: events.length - deletes,
    deletes,
    firstKey: names[0] ?? "",
    lastKey: names.at(-1) ?? "",
    keys: events.slice(0, KEYS_SHOWN).map(({ type, kv: { key, value, version } }) => ({
      key: key.toString("latin1"),
      action: type === "delete" ? "deleted" : version === 1 ? "created" : "changed",
      excerpt: type === "delete" ? "" : excerptOf(key, value),
    })),
  };
}
