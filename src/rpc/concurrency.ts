/** v3lockpb.Lock and v3electionpb.Election, built from KV, Lease and Watch calls as the caller. */
import { bytesFromLatin1, errorText } from "../base/index.ts";
import { Code, EtcdError } from "../errors/index.ts";
import type { Method, MethodTable, ServerStream } from "../grpc/index.ts";
import {
  CampaignRequestSchema,
  CampaignResponseSchema,
  decodeMessage,
  type EncodedKeyValue,
  emptyPutRequest,
  encodeMessage,
  KeyValueSchema,
  keyValueKey,
  LeaderRequestSchema,
  LeaderResponseSchema,
  LockRequestSchema,
  LockResponseSchema,
  ProclaimRequestSchema,
  ResignRequestSchema,
  UnlockRequestSchema,
  UnlockResponseSchema,
} from "../wire/index.ts";
import { CallerClient } from "./caller-client.ts";
import { attemptAsync, coldHeader, type RpcContext } from "./context.ts";
import { createdAt, leaseOrDefault, leave, type Place, WaitQueue } from "./wait-queue.ts";

const SESSION_EXPIRED = new EtcdError("SessionExpired", Code.UNKNOWN, "mutex: session is expired");
const NOT_LEADER = new EtcdError("ElectionNotLeader", Code.UNKNOWN, "election: not leader");
const NO_LEADER = new EtcdError("ElectionNoLeader", Code.UNKNOWN, "election: no leader");
const NO_LEADER_KEY = new EtcdError("NoLeaderKey", Code.UNKNOWN, '"leader" field must be provided');

interface Session {
  readonly context: RpcContext;
  readonly call: ServerStream;
  readonly client: CallerClient;
}

type Handler = (session: Session, request: Buffer) => Promise<void>;

/** `methods` is the complete table; it is read when a call is made. */
export function concurrencyMethods(context: RpcContext, methods: MethodTable): [string, Method][] {
  const method = (handler: Handler, kind: "unary" | "server_stream" = "unary"): Method => ({
    kind,
    handle: (call, request) => {
      const session = { context, call, client: new CallerClient(methods, call) };
      attemptAsync(context, call, () => handler(session, request));
    },
  });
  return [
    ["/v3lockpb.Lock/Lock", method(lock)],
    ["/v3lockpb.Lock/Unlock", method(unlock)],
    ["/v3electionpb.Election/Campaign", method(campaign)],
    ["/v3electionpb.Election/Proclaim", method(proclaim)],
    ["/v3electionpb.Election/Leader", method(leader)],
    ["/v3electionpb.Election/Observe", method(observe, "server_stream")],
    ["/v3electionpb.Election/Resign", method(resign)],
  ];
}

async function lock(session: Session, bytes: Buffer): Promise<void> {
  const request = decodeMessage(LockRequestSchema, bytes);
  const queue = new WaitQueue(session.client, request.name);
  const place = await queue.join(request.lease, Buffer.alloc(0));
  const revision = await leavingOnFailure(session, place, async () =>
    place.isFirst ? place.revision : await queue.waitForTurn(place),
  );
  if (revision === undefined) throw SESSION_EXPIRED;
  const response = { header: headerAt(session, revision), key: bytesFromLatin1(place.key) };
  session.call.respond(encodeMessage(LockResponseSchema, response));
}

async function unlock(session: Session, bytes: Buffer): Promise<void> {
  const { key } = decodeMessage(UnlockRequestSchema, bytes);
  respondWithHeader(session, await session.client.delete(key.toString("latin1")));
}

async function campaign(session: Session, bytes: Buffer): Promise<void> {
  const { name, lease, value } = decodeMessage(CampaignRequestSchema, bytes);
  const queue = new WaitQueue(session.client, name);
  const place = await queue.join(lease, value);
  const revision = await leavingOnFailure(session, place, async () => {
    if (place.oldValue?.equals(value) === false)
      await putIfCurrent(session, place, place.lease, value);
    return place.isFirst ? place.revision : await queue.waitForTurn(place);
  });
  // etcd reports success to a candidate whose lease expired while it waited.
  if (revision === undefined) throw NOT_LEADER;
  const key = bytesFromLatin1(place.key);
  session.call.respond(
    encodeMessage(CampaignResponseSchema, {
      header: headerAt(session, place.revision),
      leader: { name, key, rev: BigInt(place.createRevision), lease: place.lease },
    }),
  );
}

/** A caller who fails or gives up must not keep a place that blocks everyone behind it. */
async function leavingOnFailure<T>(
  { context, client }: Session,
  place: Place,
  wait: () => Promise<T>,
): Promise<T> {
  try {
    return await wait();
  } catch (error) {
    await leave(client, place).catch((cause: unknown) =>
      context.logger.warn("could not delete a waiter's key; it stays until its lease ends", {
        key: place.key,
        error: errorText(cause),
      }),
    );
    throw error;
  }
}

async function proclaim(session: Session, bytes: Buffer): Promise<void> {
  const request = decodeMessage(ProclaimRequestSchema, bytes);
  if (request.leader === undefined) throw NO_LEADER_KEY;
  const lease = await leaseOrDefault(session.client, request.leader.lease);
  const revision = await putIfCurrent(session, placeOf(request.leader), lease, request.value);
  respondWithHeader(session, revision);
}

async function putIfCurrent(
  { client }: Session,
  place: Place,
  lease: bigint,
  value: Buffer,
): Promise<number> {
  const { succeeded, revision } = await client.txn({
    compare: [createdAt(place)],
    success: [{ kind: "put", put: { ...emptyPutRequest(), key: place.key, value, lease } }],
    failure: [],
  });
  if (!succeeded) throw NOT_LEADER;
  return revision;
}

async function resign(session: Session, bytes: Buffer): Promise<void> {
  const request = decodeMessage(ResignRequestSchema, bytes);
  if (request.leader === undefined) throw NO_LEADER_KEY;
  respondWithHeader(session, (await leave(session.client, placeOf(request.leader))).revision);
}

async function leader(session: Session, bytes: Buffer): Promise<void> {
  const { name } = decodeMessage(LeaderRequestSchema, bytes);
  const { kv, revision } = await new WaitQueue(session.client, name).first();
  if (kv === undefined) throw NO_LEADER;
  session.call.respond(leaderResponse(session, kv, revision));
}

/** Sends the current leader, then each new value and each new leader. */
async function observe(session: Session, bytes: Buffer): Promise<void> {
  const { call, client } = session;
  const queue = new WaitQueue(client, decodeMessage(LeaderRequestSchema, bytes).name);
  while (!call.isOver) {
    const { kv, revision } = await queue.first();
    let key = kv === undefined ? undefined : keyValueKey(kv);
    if (kv !== undefined) call.send(leaderResponse(session, kv, revision));
    await client.watchUntil({ ...queue.range, startRevision: revision + 1 }, (event, now) => {
      // The first key that appears in an empty queue leads.
      key ??= keyValueKey(event.kv);
      if (keyValueKey(event.kv) !== key) return false;
      if (event.type === "put") call.send(leaderResponse(session, event.kv, now));
      return event.type === "delete";
    });
  }
}

function placeOf(leaderKey: { key: Buffer; rev: bigint }): Place {
  return { key: leaderKey.key.toString("latin1"), createRevision: Number(leaderKey.rev) };
}

function leaderResponse(session: Session, kv: EncodedKeyValue, revision: number): Uint8Array {
  const header = headerAt(session, revision);
  return encodeMessage(LeaderResponseSchema, { header, kv: decodeMessage(KeyValueSchema, kv) });
}

function respondWithHeader(session: Session, revision: number): void {
  session.call.respond(
    encodeMessage(UnlockResponseSchema, { header: headerAt(session, revision) }),
  );
}

function headerAt({ context }: Session, revision: number): ReturnType<typeof coldHeader> {
  return { ...coldHeader(context), revision: BigInt(revision) };
}
