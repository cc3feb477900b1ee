/** The etcdserverpb.Lease service, which grants, renews, inspects and revokes leases. */
import { denials, idText } from "#audit/call-fields";
import { LEASE_TTL_SECONDS_MAX } from "#base";
import { errors } from "#errors";
import type { ServerStream } from "#grpc";
import { promised } from "#member";
import type { LeaseAnswer } from "#peer-api";
import {
  decodeLeaseGrantRequest,
  decodeLeaseRevokeRequest,
  decodeMessage,
  encodeLeaseGrantResponse,
  encodeLeaseRevokeResponse,
  encodeMessage,
  LeaseLeasesResponseSchema,
  LeaseTimeToLiveRequestSchema,
  LeaseTimeToLiveResponseSchema,
  writeMessage,
} from "#wire";
import { tokenOf } from "./access.ts";
import {
  afterReadIndex,
  answering,
  attempt,
  coldHeader,
  headerOf,
  proposerOf,
  type RpcContext,
} from "./context.ts";
import { failCall } from "./status.ts";
import { keepAlive } from "./keep-alive.ts";
import { ENDLESS_STREAM, ROOT_ONLY } from "./policy.ts";
import type { Service } from "./service.ts";

const NO_LEASE: LeaseAnswer = { ttlSeconds: -1, grantedTtlSeconds: 0, keys: [] };
/** The tag of `keys` (field 5) in a LeaseTimeToLiveResponse. */
const KEYS_TAG = 42;

const POLICY = {
  ...ROOT_ONLY,
  caller: "user",
  scope: "write",
  isRateLimited: true,
  isScheduled: true,
  audit: denials(),
} as const;

export const LEASE: Service = {
  name: "etcdserverpb.Lease",
  methods: {
    LeaseGrant: { ...POLICY, handle: grant, gateway: ["lease/grant"] },
    LeaseRevoke: {
      ...POLICY,
      isRateLimited: false,
      handle: revoke,
      audit: denials((bytes) => ({ lease: idText(decodeLeaseRevokeRequest(bytes).id) })),
      gateway: ["lease/revoke", "kv/lease/revoke"],
    },
    LeaseTimeToLive: {
      ...POLICY,
      scope: "read",
      handle: timeToLive,
      gateway: ["lease/timetolive", "kv/lease/timetolive"],
    },
    LeaseLeases: {
      ...POLICY,
      scope: "store",
      handle: leases,
      gateway: ["lease/leases", "kv/lease/leases"],
    },
    LeaseKeepAlive: {
      ...ENDLESS_STREAM,
      handle: keepAlive,
      audit: denials(),
      gateway: ["lease/keepalive"],
    },
  },
};

function grant(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const { member, writer } = context;
  const request = decodeLeaseGrantRequest(bytes);
  if (request.ttlSeconds > LEASE_TTL_SECONDS_MAX) return failCall(call, errors.LeaseTTLTooLarge);
  // Choose the ID and TTL before proposing, so that every member stores the same values (DV-06).
  const leaseGrant = {
    id: request.id === 0n ? member.leases.newId() : request.id,
    ttlSeconds: member.leases.effectiveTtlSeconds(request.ttlSeconds),
  };
  member.propose(
    { kind: "leaseGrant", leaseGrant },
    answering(context, call, (response) => {
      if (response.kind !== "leaseGrant") return failCall(call, errors.Stopped);
      writer.reset();
      encodeLeaseGrantResponse(writer, headerOf(member, response.revision), {
        id: response.id,
        ttlSeconds: response.ttlSeconds,
      });
      call.respond(writer.view());
    }),
    proposerOf(context, call),
    call,
  );
}

/**
 * When the entry is applied, whoever has the role root passes, even with a revoked token. So a
 * token is checked after a ReadIndex round.
 */
function revoke(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  if (tokenOf(call) === undefined) proposeRevoke(context, call, bytes);
  else afterReadIndex(context, call, () => proposeRevoke(context, call, bytes));
}

function proposeRevoke(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const { member, writer } = context;
  const leaseRevoke = decodeLeaseRevokeRequest(bytes);
  member.propose(
    { kind: "leaseRevoke", leaseRevoke },
    answering(context, call, (response) => {
      if (response.kind !== "leaseRevoke") return failCall(call, errors.Stopped);
      writer.reset();
      encodeLeaseRevokeResponse(writer, headerOf(member, response.revision));
      call.respond(writer.view());
    }),
    proposerOf(context, call),
    call,
  );
}

function timeToLive(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const { member, writer } = context;
  const request = decodeMessage(LeaseTimeToLiveRequestSchema, bytes);
  const respond = (times: LeaseAnswer): void => {
    context.access.requireKeys(call, times.keys);
    const seen = context.failover.forwarder.seen.ofHost(call);
    writer.reset();
    writeMessage(writer, LeaseTimeToLiveResponseSchema, {
      header: { ...coldHeader(context), revision: BigInt(Math.max(member.currentRevision, seen)) },
      ID: request.ID,
      TTL: BigInt(times.ttlSeconds),
      grantedTTL: BigInt(times.grantedTtlSeconds),
    });
    // The keys are the last field. Writing them here saves a buffer for each.
    for (const key of times.keys) {
      writer.byte(KEYS_TAG);
      writer.latin1(key);
    }
    call.respond(writer.view());
  };
  const times = promised<LeaseAnswer>((asked) =>
    member.leases.times(request.ID, request.keys, asked, call),
  ).catch((error: unknown) => {
    // The leader may report an unknown lease as an error, but clients expect TTL -1 (LE-05).
    if (error === errors.LeaseNotFound) return NO_LEASE;
    throw error;
  });
  // The leader's answer is current, so the permissions must be too. Both requests run at once.
  const caughtUp = promised<void>((asked) => member.readIndex(asked, call));
  attempt(context, call, async () => respond((await Promise.all([times, caughtUp]))[0]));
}

function leases(context: RpcContext, call: ServerStream): void {
  const ids = context.member.leases.list();
  context.access.requireLeases(call, "read", ids);
  call.respond(
    encodeMessage(LeaseLeasesResponseSchema, {
      header: coldHeader(context),
      leases: ids.map((id) => ({ ID: id })),
    }),
  );
}
