/** Reads which guards are registered, and the progress of the last configuration switchover. */
import { type Op, op } from "../txn.ts";
import type { CallOptions, ResponseHeader } from "../types.ts";
import { coversKey } from "./conditions.ts";
import {
  parseRecord,
  parseRegistration,
  rangesOf,
  type Registration,
  REGISTRY_PREFIX_DEFAULT,
  registryKeys,
  settledMsOf,
} from "./registry.ts";
import type { GuardClient } from "./types.ts";

export interface RegisteredGuard {
  /** The guard's lease in hexadecimal. */
  readonly id: string;
  readonly lease: bigint;
  /** Undefined if the value is not a registration. */
  readonly registration: Registration | undefined;
}

/** A configuration change that waits until no guard's work uses values older than `revision`. */
export interface Switchover {
  readonly revision: number;
  /** The switchover waits only for the guards of this key, or for all guards if it is unset. */
  readonly key?: string | undefined;
}

export interface GuardRegistry {
  readonly header: ResponseHeader;
  readonly incarnation: string | undefined;
  readonly guards: readonly RegisteredGuard[];
  /** The most recently started switchover, finished or not. */
  readonly switchover: Switchover | undefined;
  /** Revisions of the key that announced the switchover; 0 if the key does not exist. */
  readonly barrier: { readonly createRevision: number; readonly modRevision: number };
  /**
   * How long the cluster is known to have gone without a wipe or restore, either of which could
   * erase registrations.
   */
  readonly settledMs: number;
}

export interface RegistryOptions extends CallOptions {
  readonly registryPrefix?: string | undefined;
}

/**
 * Reads all guard registrations linearizably. If `announce` is given, first writes that switchover
 * to the barrier key, which asks the guards to update their registrations.
 */
export async function readRegistry(
  client: Pick<GuardClient, "kv">,
  { registryPrefix = REGISTRY_PREFIX_DEFAULT, ...call }: RegistryOptions = {},
  announce?: Switchover,
): Promise<GuardRegistry> {
  const keys = registryKeys(registryPrefix);
  const writes: Op[] = announce ? [op.put(keys.barrier, JSON.stringify(announce))] : [];
  const reads = [op.get(keys.guards, { prefix: true }), op.get(keys.barrier), op.get(keys.settled)];
  const response = await client.kv.commit(
    { compare: [], success: [...writes, ...reads], failure: [] },
    { ...call, isRepeatable: true, withIncarnation: true },
  );
  const { header, incarnation } = response;
  const [guards = [], [barrier] = [], [settled] = []] = rangesOf(response).slice(writes.length);
  type Announced = Pick<Switchover, "revision">;
  return {
    header,
    incarnation,
    guards: guards.map(({ key, lease, value }) => ({
      id: key.toString().slice(keys.guards.length),
      lease,
      registration: parseRegistration(value),
    })),
    switchover: barrier && parseRecord<Announced>(barrier.value, { revision: "number" }),
    barrier: barrier ?? { createRevision: 0, modRevision: 0 },
    settledMs: settledMsOf(settled, incarnation),
  };
}

/** Whether the switchover must still wait for this guard to stop using older values. */
export function isBehind({ registration }: RegisteredGuard, switchover: Switchover): boolean {
  if (registration === undefined) return true;
  if (switchover.key !== undefined && !coversKey(registration, switchover.key)) return false;
  return registration.revision < switchover.revision;
}
