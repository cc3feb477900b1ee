/**
 * A put with a TTL, which grants a separate lease for the key. The upper half of the lease's ID is
 * a hash of the key. The next put with a TTL, by any client, recognizes the old lease by this hash
 * and revokes it, so a key that is written often does not pile up leases.
 */
import type { Key } from "#base";
import { waitAtMost } from "#io";
import { isRefusal } from "../error.ts";
import { isTransient } from "../error-table.ts";
import { CLEANUP_MS_MAX, REVOKE_RETRY_MS_MAX, TIMEOUT_MS_DEFAULT } from "../limits.ts";
import { METHODS } from "../methods.ts";
import type { CallOptions, PutOptions, PutResponse } from "../types.ts";
import type { UnaryOptions } from "../unary-call.ts";
import { type PatternContext, scopeOf } from "./context.ts";
import { OutcomeUnknownError, write } from "./outcome.ts";

/**
 * Hashes a key for use in its lease's ID: FNV-1a, cut to 31 bits and never 0. Clients of all
 * releases must compute the same hash.
 */
export function tagOf(key: Key): bigint {
  let hash = 0x811c9dc5;
  for (let at = 0; at < key.length; at += 1) {
    hash = Math.imul(hash ^ key.charCodeAt(at), 0x01000193);
  }
  return BigInt(hash >>> 1 || 1);
}

export async function putExpiring(
  context: PatternContext,
  key: Buffer,
  value: Buffer,
  { ttlSeconds = 0, ...options }: PutOptions,
): Promise<PutResponse> {
  const { clock, options: settings } = context.core;
  const deadlineMs = clock.monotonicMs() + (options.timeoutMs ?? settings.timeoutMs);
  const tag = tagOf(context.namespace + key.toString("latin1"));
  const lease = await grant(context, tag, ttlSeconds, options);
  const send = async (prevKv: boolean): Promise<PutResponse> => {
    const timeoutMs = deadlineMs - clock.monotonicMs();
    const sent = await write({ ...options, timeoutMs }, (call) =>
      context.store.put(key, value, { ...call, lease, prevKv }),
    );
    return sent.response;
  };
  let response: PutResponse;
  try {
    response = await send(true).catch((error: unknown) => {
      // Asking for the previous pair needs read permission, so retry without it for a write-only
      // user. The previous lease is then unknown, and is left to expire.
      if (options.prevKv === true || !isRefusal(error, "PermissionDenied")) throw error;
      return send(false);
    });
  } catch (error) {
    if (!(error instanceof OutcomeUnknownError)) await revokeUnused(context, lease, options);
    throw error;
  }
  const previous = response.prevKv?.lease ?? 0n;
  if (previous >> 32n === tag && previous !== lease) await revokeUnused(context, previous, options);
  return options.prevKv === true ? response : { ...response, prevKv: undefined };
}

/** Grants a lease. The client chooses the ID, so that it can retry if the response is lost. */
async function grant(
  context: PatternContext,
  tag: bigint,
  ttlSeconds: number,
  options: CallOptions,
): Promise<bigint> {
  const id = (tag << 32n) | BigInt(context.entropy.bytes(4).readUInt32LE());
  let attempts = 0;
  const call: UnaryOptions = { ...options, isRepeatable: true, onSent: () => (attempts += 1) };
  try {
    await context.core.unary(METHODS.leaseGrant, { ttlSeconds, id }, call);
  } catch (error) {
    if (!isRefusal(error, "LeaseExist")) throw error;
    if (attempts === 1) return await grant(context, tag, ttlSeconds, options);
  }
  return id;
}

/** Revokes a lease unless it has keys. Waits only briefly, then continues in the background. */
async function revokeUnused({ core }: PatternContext, id: bigint, { endpoint }: CallOptions) {
  const scope = scopeOf(core, undefined);
  const { signal } = scope;
  const endMs = core.clock.monotonicMs() + REVOKE_RETRY_MS_MAX;
  const backoff = core.backoff();
  const revoke = async (): Promise<void> => {
    // Retry, because etcd stalls a request for 7 s if it forwarded the request to a dead leader.
    for (; !signal.aborted && core.clock.monotonicMs() < endMs; await backoff.take(signal)) {
      try {
        const options = { endpoint, timeoutMs: TIMEOUT_MS_DEFAULT, isRepeatable: true };
        const { keys } = await core.unary(METHODS.leaseTimeToLive, { id, keys: true }, options);
        if (keys.length === 0) await core.unary(METHODS.leaseRevoke, { id }, options);
        return;
      } catch (error) {
        // Ignore a permanent failure, which must not fail the put. The lease will expire.
        if (!isTransient(core.meaningOf(error).remedy)) return;
      }
    }
  };
  await waitAtMost(
    core.timers,
    CLEANUP_MS_MAX,
    revoke().finally(() => scope.abort()),
  );
}
