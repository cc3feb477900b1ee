/**
 * The API calls that `--allow-writes` enables. A write fails if its keys have changed since the
 * user viewed them, so it is safe to send it again when its outcome is unknown.
 */
import { type Client, compare, type Compare, isRefusal, op, type Op } from "#client";
import { historyOf } from "./keys.ts";
import { failedWrite, notApplied, type RequestFields, RequestRefused } from "./request.ts";

interface Change {
  readonly condition: Compare;
  readonly operation: Op;
  /** What it means that the condition is false. */
  readonly conflict: string;
  /** Whether an earlier attempt has taken effect. Undefined if the history does not show it. */
  isApplied(): Promise<boolean | undefined>;
}

export async function putKey(client: Client, fields: RequestFields): Promise<void> {
  await swap(client, fields, Buffer.from(fields.text("value")));
}

/** Sets a key back to an earlier version. It copies the bytes, so binary values work too. */
export async function revertKey(client: Client, fields: RequestFields): Promise<void> {
  const revision = fields.count("toRevision");
  const key = keyOf(fields);
  const { kvs } = await client.kv.get(key, { revision }).catch(async (error: unknown) => {
    if (fields.attempt() === "first" || !isRefusal(error, "Compacted")) throw error;
    // Without the value, no later attempt can send the revert or recognize it.
    const [now] = (await client.kv.get(key, { keysOnly: true })).kvs;
    const state =
      now?.modRevision === fields.count("modRevision")
        ? "The key has not changed so far."
        : "Your change may have been made before that. See the Changes page.";
    const text = `Revision ${revision} has been compacted, so the revert cannot be sent again.`;
    throw new RequestRefused("conflict", `${text} ${state}`);
  });
  const [earlier] = kvs;
  if (earlier === undefined) {
    const text = `The key did not exist at revision ${revision}. Choose one from its history.`;
    throw new RequestRefused("invalid", text);
  }
  await swap(client, fields, earlier.value);
}

export async function deleteKeys(client: Client, fields: RequestFields): Promise<void> {
  const key = keyOf(fields);
  const span = { prefix: fields.flag("isPrefix") };
  const revision = fields.count("revision");
  const remaining = { ...span, maxCreateRevision: revision, keysOnly: true, limit: 1 };
  await commit(client, fields, {
    condition: compare.modRevision(key, "<", revision + 1, span),
    operation: op.delete(key, span),
    conflict: span.prefix
      ? "Another client has written under this prefix since the keys were counted."
      : "Another client has changed the key since you opened it.",
    isApplied: async () => (await client.kv.get(key, remaining)).kvs.length === 0,
  });
}

export async function moveLeader(client: Client, fields: RequestFields): Promise<void> {
  const { members } = await client.cluster.memberList();
  const target = members.find(({ id }) => id.toString(16) === fields.text("id"));
  if (target === undefined) {
    throw new RequestRefused("invalid", "The cluster has no such member. Choose another.");
  }
  const { leader } = await client.at(target.clientUrls[0] ?? "").status();
  if (leader === target.id) return;
  if (fields.attempt() === "check") throw notApplied();
  const url = members.find(({ id }) => id === leader)?.clientUrls[0];
  if (url === undefined) {
    throw new RequestRefused("unavailable", `${target.name} has no leader. Try again later.`);
  }
  await client.at(url).moveLeader(target.id).catch(failedWrite);
}

function swap(client: Client, fields: RequestFields, value: Buffer): Promise<void> {
  const key = keyOf(fields);
  const seen = fields.count("modRevision");
  return commit(client, fields, {
    condition: compare.modRevision(key, "=", seen),
    // An existing key keeps its lease.
    operation: op.put(key, value, { ignoreLease: seen !== 0 }),
    conflict:
      seen === 0
        ? "The key exists already."
        : "Another client has changed the key since you opened it.",
    isApplied: async () => {
      const { versions, end } = await historyOf(client, (await client.kv.get(key)).kvs[0]);
      const next = versions.findLast(({ modRevision }) => modRevision > seen);
      if (next?.value.equals(value)) return true;
      const reachesSeen =
        seen === 0 ? end === "created" : versions.some(({ modRevision }) => modRevision === seen);
      return reachesSeen ? false : undefined;
    },
  });
}

async function commit(client: Client, fields: RequestFields, change: Change): Promise<void> {
  const attempt = fields.attempt();
  const success = attempt === "check" ? [] : [change.operation];
  let holds: boolean;
  try {
    holds = (await client.kv.commit({ compare: [change.condition], success, failure: [] }))
      .succeeded;
  } catch (error) {
    // etcd applies the write that crosses its space quota, and then reports that it is full.
    if (isRefusal(error, "NoSpace") && (await change.isApplied())) return;
    return failedWrite(error);
  }
  if (holds && attempt !== "check") return;
  const isApplied = attempt !== "first" && (await change.isApplied());
  if (isApplied) return;
  if (holds) throw notApplied();
  const next =
    isApplied === undefined
      ? "Your change may have been made before that. See the Changes page."
      : "Check its current state before you go on.";
  throw new RequestRefused("conflict", `${change.conflict} ${next}`);
}

function keyOf(fields: RequestFields): Buffer {
  const key = fields.key("key");
  if (key.length === 0) throw new RequestRefused("invalid", "The key must not be empty.");
  return key;
}
