/** Reads the key tree, a key's history, and the space that prefixes take. */
import type { Client, GetOptions, KeyValue, Watch, WatchOptions } from "#client";
import { isRefusal } from "#client";
import { endOf, type KeyReader, Level } from "#key-view";
import type { KeyView, PrefixUsage, ResponseOf } from "./api.ts";
import { type RequestFields, RequestRefused } from "./request.ts";
import { isSecret } from "./secrets.ts";
import { editableText, formatsOf, render } from "./values.ts";

const SEPARATOR = Buffer.from("/");
const ZERO = Buffer.of(0);
const ENTRIES_MAX = 500;
const VERSIONS_MAX = 20;
/** The wait is short, because a watch on a frozen member looks like one without changes. */
const CHANGE_WAIT_MS = 2_000;
/** One step of a search ends at the first of these limits. */
const SEARCH_STEP = { matches: 100, keys: 50_000, ms: 1_000 };
const SEARCH_PAGE_KEYS = 2_000;
const USAGE_STEP_MS = 500;
const USAGE_PAGE = { keysMin: 16, keysMax: 2_000, bytes: 4 * 1024 * 1024 };

/** Reads the keys in [from, to). An empty `to` means that there is no upper bound. */
export function range(client: Client, from: Buffer, to: Buffer, options: GetOptions) {
  const span = to.length === 0 ? { fromKey: true } : { rangeEnd: to };
  return client.kv.get(from.length === 0 ? ZERO : from, { ...span, ...options });
}

/** Reads the prefix itself, so that the user needs no permission outside it. */
export async function currentRevision(client: Client, prefix: Buffer): Promise<number> {
  const key = prefix.length === 0 ? ZERO : prefix;
  return (await client.kv.get(key, { countOnly: true })).header.revision;
}

export function watchPrefix(client: Client, prefix: Buffer, options: WatchOptions): Watch {
  return prefix.length === 0
    ? client.watch(ZERO, { fromKey: true, ...options })
    : client.watch(prefix, { prefix: true, ...options });
}

function startOf(fields: RequestFields, prefix: Buffer): Buffer {
  const from = fields.key("from");
  return Buffer.compare(from, prefix) > 0 ? from : prefix;
}

/** One page of the keys and directories that begin with a prefix. */
export async function listKeys(client: Client, fields: RequestFields): Promise<ResponseOf<"list">> {
  const prefix = fields.key("prefix");
  const limit = Math.min(fields.count("limit"), ENTRIES_MAX);
  let revision = fields.count("revision");
  const reader: KeyReader = {
    page: async (from, to, keys) => {
      const page = await range(client, from, to, { keysOnly: true, limit: keys, revision });
      revision ||= page.header.revision;
      return { keys: page.kvs.map(({ key }) => key), hasMore: page.more };
    },
    count: async (from, to) => (await range(client, from, to, { countOnly: true, revision })).count,
  };
  const level = new Level(reader, SEPARATOR, prefix, startOf(fields, prefix));
  const entries = [];
  while (entries.length <= limit && !level.isOver) {
    for (const { path, isDirectory } of await level.more()) {
      entries.push({ path: path.toString("latin1"), isDirectory });
    }
  }
  return { entries: entries.slice(0, limit), next: entries[limit]?.path };
}

/** Runs one step of the search for keys whose names contain a text. It reads no values. */
export async function searchKeys(
  client: Client,
  fields: RequestFields,
): Promise<ResponseOf<"search">> {
  const prefix = fields.key("prefix");
  const contains = fields.key("contains");
  const options = { keysOnly: true, limit: SEARCH_PAGE_KEYS, revision: fields.count("revision") };
  const untilMs = performance.now() + SEARCH_STEP.ms;
  const keys: string[] = [];
  let from = startOf(fields, prefix);
  let searched = 0;
  const stepTo = (next: Buffer | undefined): ResponseOf<"search"> => {
    return { keys, searched, next: next?.toString("latin1"), revision: options.revision };
  };
  do {
    const page = await range(client, from, endOf(prefix), options);
    options.revision ||= page.header.revision;
    for (const { key } of page.kvs) {
      if (key.includes(contains)) {
        if (keys.length === SEARCH_STEP.matches) {
          return stepTo(key);
        }
        keys.push(key.toString("latin1"));
      }
      searched += 1;
    }
    if (!page.more) return stepTo(undefined);
    from = Buffer.concat([page.kvs.at(-1)?.key ?? from, ZERO]);
  } while (searched < SEARCH_STEP.keys && performance.now() < untilMs);
  return stepTo(from);
}

export async function countKeys(
  client: Client,
  fields: RequestFields,
): Promise<ResponseOf<"count">> {
  let revision = fields.count("revision");
  const counts = [];
  // Count one prefix at a time to limit the load on the cluster. Counting many keys is expensive.
  for (const prefix of fields.keys("prefixes", ENTRIES_MAX)) {
    const found = await range(client, prefix, endOf(prefix), { countOnly: true, revision });
    revision ||= found.header.revision;
    counts.push(found.count);
  }
  return { counts, revision };
}

export async function waitForChange(
  client: Client,
  fields: RequestFields,
  signal: AbortSignal,
): Promise<ResponseOf<"wait">> {
  const prefix = fields.key("prefix");
  const after = fields.count("after");
  const revision = await currentRevision(client, prefix);
  // A lower revision than the browser has seen means that the cluster was restored.
  if (after === 0 || revision < after) return { revision, hasChanged: true };
  const watch = watchPrefix(client, prefix, { startRevision: after + 1, signal });
  let mayHaveMissed = false;
  const timer = setTimeout(() => {
    mayHaveMissed = watch.isStale;
    watch.cancel();
  }, CHANGE_WAIT_MS);
  try {
    for await (const { events } of watch) {
      const last = events.at(-1)?.kv.modRevision;
      if (last !== undefined) return { revision: Math.max(last, revision), hasChanged: true };
    }
    if (mayHaveMissed) return { revision, hasChanged: true };
    // A member that lags has shown only that nothing changed up to its own revision.
    const watched = Math.max(after, (await watch.created).revision);
    return { revision: Math.min(revision, watched), hasChanged: false };
  } catch (error) {
    if (isRefusal(error, "Compacted")) return { revision, hasChanged: true };
    throw error;
  } finally {
    clearTimeout(timer);
    watch.cancel();
  }
}

export async function readKey(client: Client, fields: RequestFields): Promise<KeyView> {
  const key = fields.key("key");
  if (key.length === 0) throw new RequestRefused("invalid", "The key must not be empty.");
  const revision = fields.count("revision");
  const [first] = (await client.kv.get(key, { revision })).kvs;
  const [latest] = revision === 0 ? [first] : (await client.kv.get(key, { keysOnly: true })).kvs;
  const { versions, end } = await historyOf(client, first);
  const formats = formatsOf(first?.value ?? Buffer.alloc(0));
  const format = formats.find((one) => one === fields.text("format")) ?? formats[0];
  const hasSecret = versions.some(({ value }) => isSecret(key, value));
  const isMasked = hasSecret && !fields.flag("reveal");
  return {
    versions: versions.map(({ modRevision, createRevision, version, lease, value }) => ({
      modRevision,
      createRevision,
      version,
      lease: lease === 0n ? undefined : lease.toString(16),
      bytes: value.length,
      text: isMasked ? undefined : render(value, format),
    })),
    end,
    format,
    formats,
    isSecret: hasSecret,
    editable: isMasked || first === undefined ? undefined : editableText(first.value),
    latestModRevision: latest?.modRevision ?? 0,
  };
}

/** Walks a key's history backwards, reading it just before each version's mod revision. */
export async function historyOf(
  client: Client,
  newest: KeyValue | undefined,
): Promise<{ versions: KeyValue[]; end: KeyView["end"] }> {
  const versions: KeyValue[] = [];
  for (let kv = newest; kv !== undefined;) {
    versions.push(kv);
    if (kv.modRevision === kv.createRevision) break;
    if (versions.length === VERSIONS_MAX) return { versions, end: "more" };
    try {
      [kv] = (await client.kv.get(kv.key, { revision: kv.modRevision - 1 })).kvs;
    } catch (error) {
      if (isRefusal(error, "Compacted")) return { versions, end: "compacted" };
      throw error;
    }
  }
  return { versions, end: "created" };
}

/**
 * Runs one step of the scan that totals the keys, bytes and writes of each directory, which ends in
 * a slash or a colon. The browser calls this repeatedly until the scan is complete.
 */
export async function measureUsage(
  client: Client,
  fields: RequestFields,
): Promise<ResponseOf<"usage">> {
  const prefix = fields.key("prefix");
  let from = startOf(fields, prefix);
  let revision = fields.count("revision");
  let limit = USAGE_PAGE.keysMin;
  const sort = fields.text("sort") === "writes" ? "writes" : "bytes";
  const groupsMax = fields.count("limit");
  const groups: PrefixUsage[] = [];
  const total = { keys: 0, bytes: 0, writes: 0 };
  const untilMs = performance.now() + USAGE_STEP_MS;
  for (;;) {
    const page = await range(client, from, endOf(prefix), { limit, revision });
    revision ||= page.header.revision;
    let pageBytes = 1;
    for (const { key, value, version } of page.kvs) {
      // Skip a slash at the start of the key, so that "/a/b" is grouped under "/a/" and not "/".
      const path = key.toString("latin1");
      const skipped = Math.max(prefix.length, 1);
      const at = path.slice(skipped).search(/[/:]/);
      const name = at === -1 ? path : path.slice(0, skipped + at + 1);
      if (groups.at(-1)?.prefix !== name) {
        groups.push({ prefix: name, isKey: at === -1, keys: 0, bytes: 0, writes: 0 });
      }
      for (const sum of [groups.at(-1) as PrefixUsage, total]) {
        sum.keys += 1;
        sum.bytes += key.length + value.length;
        sum.writes += version;
      }
      pageBytes += key.length + value.length;
    }
    from = Buffer.concat([page.kvs.at(-1)?.key ?? from, ZERO]);
    if (!page.more || performance.now() > untilMs) {
      const next = page.more ? from.toString("latin1") : undefined;
      const remaining = page.count - page.kvs.length;
      const largest = groups.toSorted((a, b) => b[sort] - a[sort]).slice(0, groupsMax);
      // The first and the last group may have more keys in other steps.
      const kept = new Set([groups[0], groups.at(-1), ...largest]);
      return { groups: groups.filter((one) => kept.has(one)), total, next, revision, remaining };
    }
    const fitting = Math.ceil((limit * USAGE_PAGE.bytes) / pageBytes);
    limit = Math.min(fitting, limit * 4, USAGE_PAGE.keysMax);
  }
}
