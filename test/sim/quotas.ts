/** An operator who sets, changes and deletes quotas during a run, and recounts their usage. */
import type { Prng } from "#base";
import { EtcdError } from "#errors";
import { decodeKeyValue, EMPTY_QUOTA, emptyRangeRequest, type QuotaSpec } from "#wire";
import type { Cluster } from "../cluster/harness.ts";
import type { ClusterNode } from "../cluster/node.ts";
import { CheckFailed } from "./outcome.ts";

/** Nested prefixes of the keys that the clients in test/model/ write. */
const PREFIXES = ["", "k/", "k/1", "l/", "r/", "r/pods/"];
const REST_MAX_MS = 2_000;

export class QuotaOperator {
  readonly #cluster: Cluster;
  readonly #prng: Prng;
  #isStopped = false;
  #miscount: string | undefined;

  constructor(cluster: Cluster, prng: Prng) {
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

  /** Throws if a member's usage differs from its keys, or did so at any earlier recount. */
  check(): void {
    this.#recount();
    if (this.#miscount !== undefined) throw new CheckFailed("quota usage", this.#miscount);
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
    for (const node of sound) this.#miscount ??= miscountOn(node);
  }
}

/** Compares each quota's usage on a member with the keys that the member serves. */
export function miscountOn({ host, running }: ClusterNode): string | undefined {
  const found = running.kv.range({ ...emptyRangeRequest(), key: "\0", rangeEnd: "\0" });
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
