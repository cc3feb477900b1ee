/** Reads the leases, and finds the locks and elections among their keys. */
import type { Client } from "#client";
import { readIdentity } from "./access.ts";
import type { Key, LeasesView, QueueView } from "./api.ts";
import { range } from "./keys.ts";
import { isDenied, type RequestFields, RequestRefused } from "./request.ts";
import { excerptOf } from "./values.ts";

const PAGE_LEASES = 100;
const KEYS_SHOWN = 3;
/** Limits on what one view searches. If exceeded: the view says what it left out. */
const LEASES_MAX = 20_000;
const QUEUES_MAX = 1_000;
const READABLE_KEYS_MAX = 100_000;
const PAGE_KEYS = 500;
const CONCURRENT_CALLS = 50;

/** The leases that a user can see, and the keys of those that were searched. */
interface Found {
  readonly ids: readonly bigint[];
  readonly keys: ReadonlyMap<bigint, readonly Key[]>;
  readonly omitted: readonly string[];
}

export async function readLeases(
  client: Client,
  userName: string | undefined,
  fields: RequestFields,
): Promise<LeasesView> {
  const start = fields.count("page") * PAGE_LEASES;
  const found = await allLeases(client).catch((error: unknown) => {
    if (!isDenied(error)) throw error;
    return leasesOfReadableKeys(client, userName);
  });
  const rows = await inBatches(found.ids.slice(start, start + PAGE_LEASES), async (id) => {
    const known = found.keys.get(id);
    const lease = await client.lease.timeToLive(id, { keys: known === undefined });
    const keys = known ?? lease.keys.map(latin1);
    const times = { ttlSeconds: lease.ttlSeconds, grantedSeconds: lease.grantedTtlSeconds };
    return {
      id: id.toString(16),
      ...times,
      keyCount: keys.length,
      keys: keys.slice(0, KEYS_SHOWN),
    };
  });
  const { REGISTRY_PREFIX_DEFAULT } = await import("#client/guard");
  const queues = [...contendersOf(found)]
    .filter(([name]) => !name.startsWith(REGISTRY_PREFIX_DEFAULT))
    .sort(([a], [b]) => (a < b ? -1 : 1));
  const read = await inBatches(queues.slice(0, QUEUES_MAX), (one) => readQueue(client, ...one));
  const cut = `Only the first ${QUEUES_MAX} of ${queues.length} locks and elections are shown.`;
  const omitted = [...found.omitted, ...(queues.length > QUEUES_MAX ? [cut] : [])];
  return {
    total: found.ids.length,
    pageSize: PAGE_LEASES,
    leases: rows.filter(({ ttlSeconds }) => ttlSeconds >= 0),
    queues: read.flat(),
    omitted: omitted.join(" ") || undefined,
  };
}

async function allLeases(client: Client): Promise<Found> {
  const ids = (await client.lease.leases()).leases.toSorted(ascending);
  const keys = await inBatches(ids.slice(0, LEASES_MAX), async (id) => {
    return [id, (await client.lease.timeToLive(id, { keys: true })).keys.map(latin1)] as const;
  });
  const cut = `Only the first ${LEASES_MAX} of ${ids.length} leases were searched for locks.`;
  return { ids, keys: new Map(keys), omitted: ids.length > LEASES_MAX ? [cut] : [] };
}

/** For a user who may not list the leases, since some belong to keys that it may not read. */
async function leasesOfReadableKeys(client: Client, userName: string | undefined): Promise<Found> {
  if (userName === undefined) {
    const remedy = "Start the console with --user or --auth cluster to see those of your own keys.";
    throw new RequestRefused("denied", `Your user may not list all leases. ${remedy}`);
  }
  const leased = new Map<Key, bigint>();
  const omitted = ["Only the leases and locks of keys that your user may read are shown."];
  let searched = 0;
  for (const { key, span, rangeEnd } of (await readIdentity(client, userName)).readable) {
    const end = { key: `${key}\0`, from: "", all: "", prefix: rangeEnd, range: rangeEnd }[span];
    for (let from: Key | undefined = key; from !== undefined && searched < READABLE_KEYS_MAX;) {
      // Not `keysOnly`, with which etcd may leave out the lease.
      const page = await range(client, bytes(from), bytes(end), { limit: PAGE_KEYS });
      for (const kv of page.kvs) if (kv.lease !== 0n) leased.set(latin1(kv.key), kv.lease);
      searched += page.kvs.length;
      from = page.more ? `${page.kvs.at(-1)?.key.toString("latin1")}\0` : undefined;
    }
  }
  if (searched >= READABLE_KEYS_MAX) omitted.push(`Only the first ${searched} keys were searched.`);
  const keys = Map.groupBy(leased.keys(), (key) => leased.get(key) as bigint);
  return { ids: [...keys.keys()].sort(ascending), keys, omitted };
}

/**
 * Locks and elections keep one key for each contender: <name>/<lease in hexadecimal>. Returns that
 * name, if the key has one. Scripts write the lease as etcdctl prints it, with leading zeros.
 */
function queueNameOf(key: Key, lease: bigint): Key | undefined {
  const slash = key.lastIndexOf("/");
  const id = key.slice(slash + 1).replace(/^0+/, "");
  return slash >= 0 && id === lease.toString(16) ? key.slice(0, slash) : undefined;
}

function contendersOf({ keys }: Found): Map<Key, Key[]> {
  const all = [...keys].flatMap(([id, own]) => {
    return own.filter((key) => queueNameOf(key, id) !== undefined);
  });
  return Map.groupBy(all, (key) => key.slice(0, key.lastIndexOf("/")));
}

/**
 * Contenders wait for every older key under `name/`, even for one of a nested lock. Returns [] if
 * the queue has just emptied.
 */
async function readQueue(client: Client, name: Key, contenders: Key[]): Promise<QueueView[]> {
  const oldest = { prefix: true, keysOnly: true, sortTarget: "create", limit: 1 } as const;
  const page = await client.kv
    .get(bytes(`${name}/`), { ...oldest, sortOrder: "ascend" })
    .catch((error: unknown) => {
      // A user who may read only a contender's key cannot tell who is first.
      if (!isDenied(error)) throw error;
    });
  if (page?.kvs[0] === undefined) return [];
  const first = latin1(page.kvs[0].key);
  // The value is read apart, because sorting with values would load those of all waiters.
  const read = async (key: Key) =>
    (await client.kv.get(bytes(key), { revision: page.header.revision })).kvs;
  // The first key may be newer than `contenders`, so its own lease decides.
  const held = (await read(first)).filter(({ lease }) => queueNameOf(first, lease) === name);
  const isBlocked = held.length === 0;
  return (isBlocked ? await read(contenders[0] as Key) : held).map(({ key, value }) => ({
    name,
    kind: value.length === 0 ? "lock" : "election",
    first,
    isBlocked,
    excerpt: excerptOf(key, value),
    contenders: contenders.length,
  }));
}

async function inBatches<T, R>(all: readonly T[], read: (one: T) => Promise<R>): Promise<R[]> {
  const results: R[] = [];
  for (let at = 0; at < all.length; at += CONCURRENT_CALLS) {
    results.push(...(await Promise.all(all.slice(at, at + CONCURRENT_CALLS).map(read))));
  }
  return results;
}

const ascending = (a: bigint, b: bigint): number => (a < b ? -1 : 1);
const latin1 = (key: Buffer): Key => key.toString("latin1");
const bytes = (key: Key): Buffer => Buffer.from(key, "latin1");
