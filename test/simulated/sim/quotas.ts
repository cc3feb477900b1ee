/** An operator who sets, changes and deletes quotas during a run, and checks usage and limits. */
import type { Prng } from "#base";
import { EtcdError } from "#errors";
import { decodeKeyValue, EMPTY_QUOTA, emptyRangeRequest, type QuotaSpec } from "#wire";
import type { Usage } from "#quotas";
import { readRange } from "../../support/fixtures/read-range.ts";
import type { SimulatedCluster } from "../cluster/harness.ts";
import type { ClusterNode } from "../cluster/node.ts";
import { CheckFailed } from "./outcome.ts";

/** Nested prefixes of the keys that the clients in test/support/model/ write. */
const PREFIXES = ["", "k/", "k/1", "l/", "r/", "r/pods/"];
const REST_MAX_MS = 2_000;

export class QuotaOperator {
  readonly #cluster: SimulatedCluster;
  readonly #prng: Prng;
  #isStopped = false;
  #miscount: string | undefined;
  #overrun: string | undefined;
  /** The usage at the last recount. Each member has a new spec object whenever a quota is set. */
  readonly #seen = new WeakMap<QuotaSpec, Usage>();

  constructor(cluster: SimulatedCluster, prng: Prng) {
    this.#cluster = cluster;
    this.#prng = prng;
  }

  start(): void {
    this.#cluster.time.after(this.#prng.below(REST_MAX_MS), () => {
      if (this.#isStopped) return;
      this.#recount();
      this.#change();
      this.start();
    });
  }

  /** The quotas stay in force. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Throws if a member's usage ever differed from its keys, or grew past a limit. */
  check(): void {
    this.#recount();
    if (this.#miscount !== undefined) throw new CheckFailed("quota usage", this.#miscount);
    if (this.#overrun !== undefined) throw new CheckFailed("quota limits", this.#overrun);
  }

  #change(): void {
    const prng = this.#prng;
    const { live } = this.#cluster;
    if (live.length === 0) return;
    const prefix = prng.pick(PREFIXES);
    const quota: QuotaSpec = {
      ...EMPTY_QUOTA,
      prefix,
      bytesMax: prng.pick([0, 30, 100, 400]),
      keysMax: prng.pick([1, 2, 8, 1_000]),
      // The harness must be able to write its own key.
      isWarnOnly: prefix === "" || prng.chance(0.2),
    };
    const action = prng.chance(0.3) ? "delete" : "set";
    this.#cluster.note(`quota ${action} ${JSON.stringify(quota)}`);
    // The outcome does not matter: the checks hold whichever quotas are in force.
    void this.#cluster.propose(prng.pick(live), { kind: "quota", action, quota });
  }

  #recount(): void {
    const sound = this.#cluster.live.filter((node) => !node.mayLie && !node.mayBeDamaged);
    for (const node of sound) {
      this.#miscount ??= miscountOn(node);
      this.#checkLimits(node);
    }
  }

  #checkLimits({ host, running }: ClusterNode): void {
    for (const { spec, bytes, keys, isCounting } of running.quotas.list()) {
      if (spec.isWarnOnly || isCounting) continue;
      const before = this.#seen.get(spec) ?? { bytes, keys };
      this.#seen.set(spec, { bytes, keys });
      const isOver = (now: number, earlier: number, max: number): boolean =>
        max > 0 && now > Math.max(earlier, max);
      if (isOver(bytes, before.bytes, spec.bytesMax) || isOver(keys, before.keys, spec.keysMax)) {
        this.#overrun ??= `${host} grew to ${keys} keys and ${bytes} bytes under ${JSON.stringify(spec)}`;
      }
    }
  }
}

/** Compares each quota's usage on a member with the keys that the member serves. */
export function miscountOn({ host, running }: ClusterNode): string | undefined {
  const found = readRange(running, { ...emptyRangeRequest(), key: "\0", rangeEnd: "\0" });
  if (found instanceof EtcdError) return undefined;
  const pairs = found.kvs.map((kv) => decodeKeyValue(kv));
  for (const { spec, bytes, keys, isCounting } of running.quotas.list()) {
    const under = pairs.filter(({ key }) => key.startsWith(spec.prefix));
    const stored = under.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
    if (isCounting || (stored === bytes && under.length === keys)) continue;
    return (
      `${host} counts ${keys} keys and ${bytes} bytes under "${spec.prefix}" at revision ` +
      `${found.revision}, but has ${under.length} and ${stored}`
    );
  }
  return undefined;
}
