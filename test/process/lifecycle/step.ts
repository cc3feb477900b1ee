/** A row of the tables of procedures and mishaps, which steps.ts joins. */
import type { Prng } from "#base";
import type { Mishap } from "./checks.ts";
import { has, type Setup } from "./features.ts";
import type { Role, Site } from "./site.ts";

export interface Step {
  /** It also applies to etcd and to earlier releases, whose other faults are not under test. */
  readonly isForAll?: boolean;
  /** How much likelier than other steps a seed takes it. */
  readonly weight?: number;
  readonly applies?: (setup: Setup) => boolean;
  /**
   * The step has these variants for a cluster, as in `turn-on=auth`. It needs at least one. A cell
   * of a table has its coordinates, as in `fail-store=wal-dir/hung/leader/start`.
   */
  readonly variants?: (setup: Setup) => readonly string[];
  /** `host` is a random voter. */
  readonly take: (
    site: Site,
    chosen: { host: number; variant: string; random: Prng },
  ) => Promise<Mishap | Mishap[] | void>;
}

export type Steps = Readonly<Record<string, Step>>;

export const uses =
  (...features: string[]) =>
  (setup: Setup): boolean =>
    has(setup, ...features);

export const toleratesLoss = ({ members }: Setup): boolean => members >= 3;

export const hasPeers = (setup: Setup): boolean =>
  setup.members > 1 || has(setup, "standby", "replicas");

export function rolesOf(setup: Setup): Role[] {
  const followers = setup.members > 1 ? (["follower"] as const) : [];
  return ["leader", ...followers, ...(has(setup, "standby") ? (["standby"] as const) : [])];
}
