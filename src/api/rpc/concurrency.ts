/**
 * The v3lockpb.Lock and v3electionpb.Election services. They are built from internal KV, Lease and
 * Watch calls, which are made with the client's own credentials.
 */
import { bytesFromLatin1, type Key } from "#base";
import { type EtcdError, errors } from "#errors";
import type { MethodTable, ServerStream } from "#grpc";
import { systemCaller } from "#member";
import {
  CampaignRequestSchema,
  CampaignResponseSchema,
  decodeMessage,
  emptyPutRequest,
  type EncodedKeyValue,
  encodeMessage,
  keyValueKey,
  KeyValueSchema,
  LeaderRequestSchema,
  LeaderResponseSchema,
  LockRequestSchema,
  LockResponseSchema,
  ProclaimRequestSchema,
  ResignRequestSchema,
  type TxnRequest,
  UnlockRequestSchema,
  UnlockResponseSchema,
} from "#wire";
import { CallerClient, failedWith } from "./caller-client.ts";
import { attempt, coldHeader, type RpcContext } from "./context.ts";
import { holdOpen } from "./open-calls.ts";
import { type Policy, ROOT_ONLY } from "./policy.ts";
import type { Declaration, Service } from "./service.ts";
import {
  createdAt,
  type Joined,
  leaseOrDefault,
  type QueuePosition,
  release,
  WaitQueue,
} from "./wait-queue.ts";

/**
 * The most attempts to delete the queue key of a client that has stopped waiting for a lock or an
 * election. The attempts are one election timeout apart.
 */
const WITHDRAW_ATTEMPTS_MAX = 60;
interface Session {
  readonly context: RpcContext;
  readonly call: ServerStream;
  readonly client: CallerClient;
}

type Handler = (session: Session, request: Buffer) => Promise<void>;
type Own = Pick<Policy, "isRateLimited" | "duration"> & { readonly kind?: "server_stream" };

/**
 * Declares the lock and election services. They make their internal KV, Lease and Watch calls
 * through `methods`, the table of all gRPC methods.
 */
export function concurrencyServices(methods: MethodTable): Service[] {
  // These methods need few checks themselves. Their internal KV, Lease and Watch calls each go
  // through authorization, scheduling and the quarantine check.
  const method = (handler: Handler, path: string, own: Own): Declaration => ({
    ...ROOT_ONLY,
    caller: "handler",
    inQuarantine: "served",
    scope: handler === leader || handler === observe ? "read" : "write",
    hasSteps: true,
    audit: { when: "composite" },
    gateway: [path],
    ...own,
    handle: (context, call, request) => {
      const session = { context, call, client: new CallerClient(methods, call) };
      attempt(context, call, () => handler(session, request));
    },
  });
  const locks = {
    Lock: method(lock, "lock/lock", { isRateLimited: true, duration: "long" }),
    Unlock: method(unlock, "lock/unlock", { isRateLimited: false, duration: "short" }),
  };
  const elections = {
    Campaign: method(campaign, "election/campaign", { isRateLimited: true, duration: "long" }),
    Proclaim: method(proclaim, "election/proclaim", { isRateLimited: true, duration: "short" }),
    Leader: method(leader, "election/leader", { isRateLimited: true, duration: "short" }),
    Observe: method(observe, "election/observe", {
      kind: "server_stream",
      isRateLimited: false,
      duration: "long",
    }),
    Resign: method(resign, "election/resign", { isRateLimited: false, duration: "short" }),
  };
  return [
    { name: "v3lockpb.Lock", methods: locks },
    { name: "v3electionpb.Election", methods: elections },
  ];
}

async function lock(session: Session, bytes: Buffer): Promise<void> {
  const { name, lease } = decodeMessage(LockRequestSchema, bytes);
  const contender = { name, lease, value: undefined, removed: errors.SessionExpired };
  await contend(session, contender, ({ key }, revision) => {
    const response = { header: headerAt(session, revision), key: bytesFromLatin1(key) };
    return encodeMessage(LockResponseSchema, response);
  });
}

async function unlock(session: Session, bytes: Buffer): Promise<void> {
  const { key } = decodeMessage(UnlockRequestSchema, bytes);
  respondWithHeader(session, await release(session.client, key.toString("latin1")));
}

async function campaign(session: Session, bytes: Buffer): Promise<void> {
  const request = decodeMessage(CampaignRequestSchema, bytes);
  // Fail a candidate whose lease expires while it waits, although etcd reports success to it.
  await contend(
    session,
    { ...request, removed: errors.ElectionNotLeader },
    (place, _revision, lease) => {
      const key = bytesFromLatin1(place.key);
      return encodeMessage(CampaignResponseSchema, {
        header: headerAt(session, place.modRevision),
        leader: { name: request.name, key, rev: BigInt(place.createRevision), lease },
      });
    },
  );
}

interface Contender {
  readonly name: Buffer;
  readonly lease: bigint;
  readonly value: Buffer | undefined;
  /** The error for a waiter whose key was deleted. */
  readonly removed: EtcdError;
}

/**
 * Joins a lock or election queue, waits until the client is first, and sends the response that
 * `granted` encodes. If the wait fails, the client's key is removed from the queue.
 */
async function contend(
  { context, call, client }: Session,
  contender: Contender,
  granted: (place: Joined, revision: number, lease: bigint) => Uint8Array,
): Promise<void> {
  const keptBytes = contender.name.length + (contender.value?.length ?? 0);
  if (holdOpen(context, call, 2 * keptBytes) === undefined) return;
  // With an explicit lease, a retry is always safe: it reuses the key and keeps its queue position.
  if (contender.lease !== 0n) client.repeatable = "always";
  const queue = new WaitQueue(client, contender.name);
  const lease = await leaseOrDefault(client, contender.lease);
  let place = await queue.join(lease, contender.value);
  for (;;) {
    try {
      const turn = await queue.waitForTurn(place);
      client.throwIfOver();
      if (turn.kind === "first") return call.respond(granted(place, turn.revision, lease));
      if (!turn.wasShared) break;
    } catch (error) {
      const txn = queue.withdrawal(place);
      // If the client was redirected, delay deleting its queue key, because its retry on another
      // member may reuse the key. A stopping member cannot wait, and deletes the key now.
      const mayReturn = failedWith(error, errors.NoConnection) && !context.failover.isClosed;
      if (mayReturn) withdrawLater(context, place.key, txn);
      else if (context.failover.linkFor(call) === undefined)
        await withdraw(context, place.key, txn);
      // This member is forwarding calls to a peer, so forward the delete too. A proposal of its own
      // may not reach the leader.
      else await client.cleanUp(txn).catch(() => withdraw(context, place.key, txn));
      throw error;
    }
    // Another call with the same lease may have deleted the shared key, so join the queue again.
    place = await queue.join(lease, contender.value).catch((error: unknown) => {
      throw failedWith(error, errors.LeaseNotFound) ? contender.removed : error;
    });
  }
  throw contender.removed;
}

/**
 * Proposes deleting the key of a waiter that gave up. Resolves after the first attempt, and retries
 * if that fails. The caller's credentials are not used, since its token or permission may have
 * ended during the wait. The transaction can only delete a key that the caller wrote.
 */
async function withdraw(
  context: RpcContext,
  key: Key,
  txn: TxnRequest,
  attempt = 1,
): Promise<void> {
  const { member, timers, logger, electionTimeoutMs } = context;
  const error = await new Promise<EtcdError | undefined>((resolve) => {
    const waiter = { done: () => resolve(undefined), refused: resolve };
    member.propose({ kind: "txn", txn }, waiter, systemCaller(member.auth.store));
  });
  if (error === undefined) return;
  if (error !== errors.Stopped && attempt < WITHDRAW_ATTEMPTS_MAX) {
    timers.after(electionTimeoutMs, () => void withdraw(context, key, txn, attempt + 1));
    return;
  }
  const fields = { key, error: error.message };
  logger.warn("could not delete a waiter's key; it stays until its lease ends", fields);
}

/**
 * Deletes the queue key of a client that was redirected to another member while it waited. The
 * delete is delayed until this member serves again, so that the client's retry has time to reuse
 * the key and keep its place in the queue.
 */
function withdrawLater(context: RpcContext, key: Key, txn: TxnRequest): void {
  context.failover.afterRecovery(() => void withdraw(context, key, txn));
}

async function proclaim(session: Session, bytes: Buffer): Promise<void> {
  const request = decodeMessage(ProclaimRequestSchema, bytes);
  if (request.leader === undefined) throw errors.MissingLeaderKey;
  const place = placeOf(request.leader);
  // A missing key has create revision 0, so the comparison would hold and create the key.
  if (place.createRevision === 0) {
    // Only a caller who may read the key is told so.
    await session.client.txn({ compare: [createdAt(place)], success: [], failure: [] });
    throw errors.ElectionNotLeader;
  }
  const lease = await leaseOrDefault(session.client, request.leader.lease);
  const put = { ...emptyPutRequest(), key: place.key, value: request.value, lease };
  const { succeeded, revision } = await session.client.txn({
    compare: [createdAt(place)],
    success: [{ kind: "put", put }],
    failure: [],
  });
  if (!succeeded) throw errors.ElectionNotLeader;
  respondWithHeader(session, revision);
}

async function resign(session: Session, bytes: Buffer): Promise<void> {
  const request = decodeMessage(ResignRequestSchema, bytes);
  if (request.leader === undefined) throw errors.MissingLeaderKey;
  const { key, createRevision } = placeOf(request.leader);
  respondWithHeader(session, await release(session.client, key, createRevision));
}

async function leader(session: Session, bytes: Buffer): Promise<void> {
  const { name } = decodeMessage(LeaderRequestSchema, bytes);
  const { kv, revision } = await new WaitQueue(session.client, name).first();
  if (kv === undefined) throw errors.ElectionNoLeader;
  session.call.respond(leaderResponse(session, kv, revision));
}

/** Sends the current leader, then each new value and each new leader. */
async function observe(session: Session, bytes: Buffer): Promise<void> {
  const { call, client } = session;
  client.repeatable = "never";
  const queue = new WaitQueue(client, decodeMessage(LeaderRequestSchema, bytes).name);
  while (!call.isOver) {
    const { kv, revision } = await queue.first();
    let key = kv === undefined ? undefined : keyValueKey(kv);
    if (kv !== undefined) call.send(leaderResponse(session, kv, revision));
    await client.watchUntil([queue.range], revision + 1, (event, now) => {
      // If there was no candidate, the first key to be created is the leader's.
      key ??= keyValueKey(event.kv);
      if (keyValueKey(event.kv) !== key) return false;
      if (event.type === "put") call.send(leaderResponse(session, event.kv, now));
      return event.type === "delete";
    });
  }
}

function placeOf(leaderKey: { key: Buffer; rev: bigint }): QueuePosition {
  return { key: leaderKey.key.toString("latin1"), createRevision: Number(leaderKey.rev) };
}

function leaderResponse(session: Session, kv: EncodedKeyValue, revision: number): Uint8Array {
  const header = headerAt(session, revision);
  return encodeMessage(LeaderResponseSchema, { header, kv: decodeMessage(KeyValueSchema, kv) });
}

function respondWithHeader(session: Session, revision: number): void {
  session.call.respond(
    // Unlock's schema also serves for Proclaim and Resign, whose responses have the same layout.
    encodeMessage(UnlockResponseSchema, { header: headerAt(session, revision) }),
  );
}

function headerAt({ context }: Session, revision: number): ReturnType<typeof coldHeader> {
  return { ...coldHeader(context), revision: BigInt(revision) };
}
