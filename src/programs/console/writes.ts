/**
 * The API calls that `--allow-writes` enables. A write fails if its keys have changed since the
 * user viewed them.
 */
import { type Client, compare, type Compare, op, type Op } from "#client";
import { type RequestFields, RequestRefused } from "./request.ts";

export async function putKey(client: Client, fields: RequestFields): Promise<void> {
  await swap(client, fields, Buffer.from(fields.text("value")));
}

/** Sets a key back to an earlier version. It copies the bytes, so binary values work too. */
export async function revertKey(client: Client, fields: RequestFields): Promise<void> {
  const revision = fields.count("toRevision");
  const [earlier] = (await client.kv.get(keyOf(fields), { revision })).kvs;
  if (earlier === undefined) {
    throw new RequestRefused("invalid", `The key did not exist at revision ${revision}.`);
  }
  await swap(client, fields, earlier.value);
}

export async function deleteKeys(client: Client, fields: RequestFields): Promise<void> {
  const key = keyOf(fields);
  const span = { prefix: fields.flag("isPrefix") };
  const isUnchanged = compare.modRevision(key, "<", fields.count("revision") + 1, span);
  await commit(client, isUnchanged, op.delete(key, span));
}

export async function moveLeader(client: Client, fields: RequestFields): Promise<void> {
  const { members } = await client.cluster.memberList();
  const target = members.find(({ id }) => id.toString(16) === fields.text("id"));
  if (target === undefined) throw new RequestRefused("invalid", "The cluster has no such member.");
  const { leader } = await client.at(target.clientUrls[0] ?? "").status();
  const url = members.find(({ id }) => id === leader)?.clientUrls[0];
  if (url === undefined) throw new RequestRefused("unavailable", `${target.name} has no leader.`);
  await client.at(url).moveLeader(target.id);
}

function swap(client: Client, fields: RequestFields, value: Buffer): Promise<void> {
  const key = keyOf(fields);
  const seen = fields.count("modRevision");
  // An existing key keeps its lease.
  const put = op.put(key, value, { ignoreLease: seen !== 0 });
  return commit(client, compare.modRevision(key, "=", seen), put);
}

async function commit(client: Client, condition: Compare, change: Op): Promise<void> {
  const response = await client.kv.commit({ compare: [condition], success: [change], failure: [] });
  if (response.succeeded) return;
  const text = "Another client wrote here in the meantime, so nothing was changed.";
  throw new RequestRefused("conflict", `${text} Look at the current data and try again.`);
}

function keyOf(fields: RequestFields): Buffer {
  const key = fields.key("key");
  if (key.length === 0) throw new RequestRefused("invalid", "The key must not be empty.");
  return key;
}
