/**
 * The keys through which guards, heartbeat writers and switchovers coordinate. All values are JSON;
 * readers ignore fields that they do not know.
 */
import { parseJson } from "#base";
import type { KeyValue, TxnResponse } from "../types.ts";
import type { GuardMethod } from "./types.ts";

export const REGISTRY_PREFIX_DEFAULT = "/holdfast/guard/";

/**
 * A wipe or restore can erase the registrations of guards whose work is still running. A switchover
 * waits this long for such work to stop. That is enough for the default `--max-stale` and `--kill`
 * of `holdfast guard`.
 */
export const FORGOTTEN_BOUND_MS_DEFAULT = 30_000;

/**
 * The assumed maximum difference between two hosts' clock rates, as a fraction. Only the rates
 * matter, because timestamps from different hosts are never compared.
 */
export const CLOCK_RATE_ERROR = 0.001;

/** Safety margin for timers that fire late, and for SIGKILL to take effect. */
const MARGIN_MS = 500;

/**
 * Returns the longest that `ms` on a guard's clock may last on another host's clock, plus a safety
 * margin.
 */
export function withMargin(ms: number): number {
  return Math.ceil(ms * (1 + CLOCK_RATE_ERROR)) + MARGIN_MS;
}

export interface RegistryKeys {
  /** The prefix of the registrations: one key for each guard, attached to the guard's lease. */
  readonly guards: string;
  /** The key that a switchover writes to make each guard report the revision that it uses. */
  readonly barrier: string;
  readonly heartbeat: string;
  /** The key that records how long the store has gone without a wipe or restore. */
  readonly settled: string;
}

export function registryKeys(prefix: string): RegistryKeys {
  return {
    guards: `${prefix}guards/`,
    barrier: `${prefix}barrier`,
    heartbeat: `${prefix}heartbeat`,
    settled: `${prefix}settled`,
  };
}

export type GuardState = "waiting" | "running" | "reloading" | "stopping";

export interface Registration {
  readonly name: string;
  readonly key: string;
  readonly isPrefix: boolean;
  readonly method: GuardMethod;
  readonly maxStaleMs: number;
  readonly stopMs: number;
  readonly ignoresChanges: boolean;
  readonly state: GuardState;
  /** The guard guarantees that its work never again uses values older than this store revision. */
  readonly revision: number;
}

/** The longest time that a guard's work can go on after a change that the guard never sees. */
export function boundMsOf(guard: Pick<Registration, "maxStaleMs" | "stopMs">): number {
  return withMargin(guard.maxStaleMs + guard.stopMs);
}

export function parseRegistration(value: Buffer): Registration | undefined {
  return parseRecord<Registration>(value, {
    name: "string",
    key: "string",
    isPrefix: "boolean",
    method: "string",
    maxStaleMs: "number",
    stopMs: "number",
    ignoresChanges: "boolean",
    state: "string",
    revision: "number",
  });
}

/** Records that the cluster with this incarnation ID had no wipe or restore for `ageMs` or more. */
export interface Settled {
  readonly incarnation: string;
  readonly ageMs: number;
}

/**
 * The time without a wipe or restore that `kv` records. 0 if the key is missing or was written in
 * another incarnation.
 */
export function settledMsOf(kv: KeyValue | undefined, incarnation: string | undefined): number {
  const settled = kv && parseRecord<Settled>(kv.value, { incarnation: "string", ageMs: "number" });
  return settled !== undefined && settled.incarnation === incarnation ? settled.ageMs : 0;
}

/** Parses a JSON object. Returns undefined unless its fields have the given types. */
export function parseRecord<T>(
  value: Buffer,
  types: Readonly<Record<keyof T, "string" | "number" | "boolean">>,
): T | undefined {
  const json = parseJson(value.toString()) as Record<string, unknown> | null | undefined;
  const isValid = Object.entries(types).every(([name, type]) => typeof json?.[name] === type);
  return isValid ? (json as T) : undefined;
}

/** The key-value pairs that each operation of a transaction read. */
export function rangesOf({ responses }: TxnResponse): (readonly KeyValue[])[] {
  return responses.map((response) => (response.kind === "range" ? response.range.kvs : []));
}
