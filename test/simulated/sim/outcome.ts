/** The result of a simulated run. */
import type { FaultKind } from "./faults/kinds.ts";
import type { Observations } from "./observations.ts";
import type { Plan } from "./plan.ts";

/** Thrown when a check fails. `check` is its name in reports. */
export class CheckFailed extends Error {
  readonly check: string;

  constructor(check: string, message: string) {
    super(message);
    this.name = "CheckFailed";
    this.check = check;
  }
}

export interface Failure {
  /** Name of the check, or what kind of failure it is: "stuck", "error". */
  readonly check: string;
  readonly message: string;
  /** Simulated time at which it was found. */
  readonly atMs: number;
}

export interface FaultFigures {
  /** How often this kind of fault was injected. */
  readonly injected: number;
  /** How often one of its expected effects followed (see faults/kinds.ts). */
  readonly effective: number;
}

export interface Figures {
  readonly simulatedMs: number;
  readonly wallMs: number;
  /** CPU time of the whole process. */
  readonly cpuMs: number;
  /** Requests that clients sent, and those that were answered. */
  readonly asked: number;
  readonly answered: number;
  /** Writes that a prefix quota refused. */
  readonly overQuota: number;
  readonly observations: Observations;
  readonly faults: Readonly<Partial<Record<FaultKind, FaultFigures>>>;
}

export interface Outcome {
  readonly seed: number;
  readonly plan: Plan;
  readonly ok: boolean;
  readonly failure?: Failure;
  /** Digest of the whole trace. Equal for two runs that did the same at the same times. */
  readonly digest: string;
  readonly figures: Figures;
}

/** Maps the prefix of an error message to its check. More specific prefixes come first. */
const PREFIXES: readonly (readonly [string, string])[] = [
  ["breach: leader", "one leader a term"],
  ["breach: state machine", "same entry and effects at an index"],
  ["breach: log matching", "log matching"],
  ["breach: revision", "one entry a revision"],
  ["breach: at most once", "a request is applied at most once"],
  ["breach: watch:", "watch"],
  ["breach:", "no member fails"],
  ["not linearizable", "linearizable"],
  ["watch:", "watch"],
  ["leases:", "lease"],
  ["hashes differ", "all members alike"],
];

export function failureOf(error: unknown, atMs: number): Failure {
  const message = error instanceof Error ? error.message : String(error);
  if (error instanceof CheckFailed) return { check: error.check, message, atMs };
  if (/^seed \d+: waited/.test(message)) return { check: "stuck", message, atMs };
  // The cluster's own integrity check has marked a member as diverged.
  if (/^breach: \S+ is wrongly reported as faulty/.test(message)) {
    return { check: "no member is wrongly reported as faulty", message, atMs };
  }
  const known = PREFIXES.find(([prefix]) => message.startsWith(prefix));
  const stack = error instanceof Error ? (error.stack ?? message) : message;
  return known === undefined
    ? { check: "error", message: stack, atMs }
    : { check: known[1], message, atMs };
}
