/** Reads leases and locks, guards, and subnets. */
import type { Client } from "#client";
import { readableText } from "#key-view";
import type { GuardsView, LeasesView, SubnetsView } from "./api.ts";
import { type RequestFields, isDenied } from "./request.ts";
import { isSecret } from "./values.ts";

const PAGE_LEASES = 100;
const KEYS_SHOWN = 3;
const HOLDER_CHARACTERS_MAX = 200;

export async function readLeases(client: Client, fields: RequestFields): Promise<LeasesView> {
  const ids = (await client.lease.leases()).leases.toSorted((a, b) => (a < b ? -1 : 1));
  const start = fields.count("page") * PAGE_LEASES;
  const lockNames = new Set<string>();
  const rows = ids.slice(start, start + PAGE_LEASES).map(async (lease) => {
    const { ttlSeconds, grantedTtlSeconds, keys } = await timeToLive(client, lease);
    const id = lease.toString(16);
    const names = keys?.map((key) => key.toString("latin1")) ?? [];
    // Locks and elections keep one key for each contender: <name>/<lease in hexadecimal>.
    for (const name of names) {
      if (name.endsWith(`/${id}`)) lockNames.add(name.slice(0, -id.length - 1));
    }
    const shown = { keyCount: keys?.length, keys: names.slice(0, KEYS_SHOWN) };
    return { id, ttlSeconds, grantedSeconds: grantedTtlSeconds, ...shown };
  });
  const leases = (await Promise.all(rows)).filter(({ ttlSeconds }) => ttlSeconds >= 0);
  const { REGISTRY_PREFIX_DEFAULT } = await import("#client/guard");
  const names = [...lockNames].filter((name) => !name.startsWith(REGISTRY_PREFIX_DEFAULT));
  const locks = await Promise.all(names.sort().map((name) => readLock(client, name)));
  return { total: ids.length, pageSize: PAGE_LEASES, leases, locks: locks.flat() };
}

async function timeToLive(client: Client, lease: bigint) {
  try {
    return await client.lease.timeToLive(lease, { keys: true });
  } catch (error) {
    if (!isDenied(error)) throw error;
    return { ...(await client.lease.timeToLive(lease)), keys: undefined };
  }
}

/** Finds a lock's holder, which is its oldest key. Returns [] if the lock was just released. */
async function readLock(client: Client, name: string): Promise<LeasesView["locks"]> {
  const { kvs, count, header } = await client.kv.get(Buffer.from(`${name}/`, "latin1"), {
    prefix: true,
    keysOnly: true,
    sortTarget: "create",
    sortOrder: "ascend",
    limit: 1,
  });
  if (kvs[0] === undefined) return [];
  // The value is read apart, because sorting with values would load those of all waiters.
  const held = await client.kv.get(kvs[0].key, { revision: header.revision });
  return held.kvs.map(({ key, value }) => {
    const holder = key.toString("latin1");
    const text = isSecret(key, value) ? undefined : readableText(value);
    return {
      name,
      holder,
      value: text?.slice(0, HOLDER_CHARACTERS_MAX) || undefined,
      lease: holder.slice(name.length + 1),
      waiters: count - 1,
    };
  });
}

export async function readGuards(client: Client, fields: RequestFields): Promise<GuardsView> {
  const { isBehind, readRegistry } = await import("#client/guard");
  const registryPrefix = fields.text("prefix") || undefined;
  const { guards, switchover } = await readRegistry(client, { registryPrefix });
  const rows = guards.map((guard) => {
    const { id, registration: found } = guard;
    return {
      id,
      name: found?.name ?? id,
      key: found === undefined ? "" : `${found.key}${found.isPrefix ? "*" : ""}`,
      state: found?.state ?? "invalid registration",
      revision: found?.revision,
      maxStaleMs: found?.maxStaleMs,
      isBehind: switchover !== undefined && isBehind(guard, switchover),
    };
  });
  if (switchover === undefined) return { guards: rows, switchover };
  // Count all guards that the switchover affects, whether or not they have confirmed it. To find
  // them, pretend that its revision is Infinity, which makes `isBehind` true for every affected
  // guard.
  const unreachable = { ...switchover, revision: Number.POSITIVE_INFINITY };
  const total = guards.filter((guard) => isBehind(guard, unreachable)).length;
  const confirmed = total - rows.filter((row) => row.isBehind).length;
  return { guards: rows, switchover: { revision: switchover.revision, confirmed, total } };
}

export async function readSubnets(client: Client, fields: RequestFields): Promise<SubnetsView> {
  const { DEFAULT_PREFIX, readNetwork } = await import("#subnet-store");
  const prefix = fields.text("prefix") || DEFAULT_PREFIX;
  return { prefix, ...(await readNetwork(client, prefix)) };
}
