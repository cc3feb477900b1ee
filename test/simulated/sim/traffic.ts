/** The key-value clients of a run, their recorded history, and the final checks on it. */
import type { Prng } from "#base";
import { PREFIX_QUOTA_EXCEEDED } from "#errors";
import { ClusterTraffic } from "../cluster/cluster-traffic.ts";
import type { SimulatedCluster } from "../cluster/harness.ts";
import { type Profile, PROFILES as ALL, profileNamed } from "../../support/model/profiles.ts";
import { CheckFailed } from "./outcome.ts";

export const PROFILES = ALL.map(({ name }) => name);

export interface TrafficPlan {
  /** Name of the traffic profile. */
  readonly profile: string;
  readonly seed: number;
  readonly keys: number;
  /** Longest pause of a client between two requests. */
  readonly restMaxMs: number;
  /** How long a client waits for a response. After that the outcome is unknown. */
  readonly timeoutMs: number;
  /** Share of watch responses after which the client applies backpressure for a while. */
  readonly slowness: number;
  /** See `ClusterTrafficOptions`. Otherwise clients call the member, below the RPC layer. */
  readonly usesRpc?: boolean;
  /** Further overrides of the profile. */
  readonly changes?: Partial<Profile>;
}

export function planTraffic(prng: Prng): TrafficPlan {
  return {
    profile: prng.pick(PROFILES),
    seed: prng.uint32(),
    keys: prng.pick([3, 10, 30]),
    // From about 10 to about 150 calls a second.
    restMaxMs: prng.pick([60, 110, 500, 500, 1_000]),
    timeoutMs: prng.pick([200, 1_000, 10_000]),
    slowness: prng.pick([0, 0.1, 0.4]),
  };
}

export class Traffic {
  readonly #traffic: ClusterTraffic;

  /** `drift` is how much too fast a member's clock may run, as a fraction. */
  constructor(cluster: SimulatedCluster, plan: TrafficPlan, prng: Prng, drift: number) {
    const { keys, restMaxMs, timeoutMs, slowness, changes, usesRpc = false } = plan;
    const profile = { ...profileNamed(plan.profile), keys, restMaxMs, timeoutMs, ...changes };
    this.#traffic = new ClusterTraffic(cluster, { profile, prng, slowness, drift, usesRpc });
  }

  /** The cluster must have a leader. */
  start(): void {
    this.#traffic.start();
  }

  /** Stops new requests and waits for those in flight. Advances simulated time. */
  async finish(): Promise<void> {
    await this.#traffic.stop();
  }

  /** On the healed cluster, lets the remaining leases expire. Advances simulated time. */
  async settle(): Promise<void> {
    await this.#traffic.finish();
  }

  /** Throws if a check fails. History up to `compacted` may be gone. */
  check(compacted: number): void {
    const [first, ...rest] = this.#traffic.problems(compacted);
    if (first === undefined) return;
    const texts = [first, ...rest].map(({ check, text }) => `${check}: ${text}`);
    throw new CheckFailed(first.check, texts.join("\n"));
  }

  get asked(): number {
    return this.#traffic.asked;
  }

  get answered(): number {
    return this.#traffic.answered;
  }

  /** Writes that a prefix quota refused. */
  get overQuota(): number {
    return this.#traffic.traffic.side.recorder.calls.filter(
      ({ outcome }) =>
        outcome.kind === "refused" && outcome.error.startsWith(PREFIX_QUOTA_EXCEEDED),
    ).length;
  }

  /** Requests that were refused, or whose member went down before it responded. */
  get refusals(): number {
    return this.#traffic.refusals;
  }
}
