/** Injects each planned fault at its time, and counts the faults that had an effect. */
import { Prng } from "#base";
import type { SimulatedCluster } from "../../cluster/harness.ts";
import { type Done, observe, type Observations } from "../observations.ts";
import type { FaultFigures } from "../outcome.ts";
import { applies } from "./applies.ts";
import { clocks } from "./clocks.ts";
import { disks } from "./disks.ts";
import { forwarding } from "./forwarding.ts";
import { Hosts } from "./hosts.ts";
import { type Fault, FAULT_EFFECTS, type FaultKind } from "./kinds.ts";
import { Links, links } from "./links.ts";
import { machines } from "./machines.ts";
import { changeMembers, replaceMember } from "./membership.ts";
import { putBack } from "./old-disks.ts";
import { operations } from "./operations.ts";
import type { Inject } from "./run.ts";
import { sites } from "./sites.ts";

const INJECT: Readonly<Record<FaultKind, Inject>> = {
  ...machines,
  ...links,
  ...sites,
  ...disks,
  ...forwarding,
  ...applies,
  ...clocks,
  ...operations,
  putBack,
  changeMembers,
  replaceMember,
};

/** A fault's effects are counted until this many election timeouts after its end. */
const AFTERMATH_TIMEOUTS = 3;
/** A fault is not postponed by less than this: a delay lost in rounding would never elapse. */
const HELD_MS_MIN = 0.001;
/** Interval between calls of `Hosts.look`. */
const LOOK_MS = 100;

export class Schedule {
  readonly done: Done = {
    membershipChanges: 0,
    compactions: 0,
    defragmentations: 0,
    forwardingsBroken: 0,
  };
  readonly figures: Partial<Record<FaultKind, FaultFigures>> = {};
  /** The highest revision that may be compacted. */
  compacted = 0;
  readonly #cluster: SimulatedCluster;
  readonly #faults: readonly Fault[];
  readonly #refusals: () => number;
  readonly #hosts: Hosts;
  readonly #links: Links;
  /** Number of scheduled fault steps that have not run yet. */
  #pending = 0;
  #heldUntilMs = 0;

  /** `refusals` returns how many client requests have failed so far. */
  constructor(cluster: SimulatedCluster, faults: readonly Fault[], refusals: () => number) {
    this.#cluster = cluster;
    this.#refusals = refusals;
    this.#faults = faults;
    this.#hosts = new Hosts(cluster);
    this.#links = new Links(cluster);
  }

  /** Injects all faults during `ms`, and waits for them to end. Advances simulated time. */
  async during(ms: number): Promise<void> {
    const cluster = this.#cluster;
    const startMs = cluster.nowMs;
    for (const fault of this.#faults) {
      cluster.time.after(fault.atMs, () => this.#begin(fault));
    }
    // This timer is never stopped: a membership change may be applied long after its request.
    cluster.time.every(LOOK_MS, () => this.#hosts.look());
    await cluster.run(ms);
    await cluster.until(() => this.#pending === 0, "the faults to end");
    cluster.note(`faults are over after ${Math.round(cluster.nowMs - startMs)} ms`);
    this.#hosts.undoFlipsOfStopped();
  }

  observe(): Observations {
    return observe(this.#cluster, this.done, this.#refusals());
  }

  #begin(fault: Fault): void {
    const { kind, lengthMs, seed } = fault;
    const cluster = this.#cluster;
    const heldMs = this.#heldUntilMs - cluster.nowMs;
    if (heldMs > HELD_MS_MIN) {
      this.#pending += 1;
      return void cluster.time.after(heldMs, () => {
        this.#pending -= 1;
        this.#begin(fault);
      });
    }
    cluster.note(`fault ${kind} for ${lengthMs} ms`);
    const before = this.observe();
    const aftermathMs = AFTERMATH_TIMEOUTS * cluster.settings.electionTimeoutMs;
    cluster.time.after(lengthMs + aftermathMs, () => this.#recordEffect(kind, before));
    this.#count(kind, 1, 0);
    const later = (ms: number, run: () => void): void => {
      this.#pending += 1;
      cluster.time.after(ms, () => {
        this.#pending -= 1;
        run();
      });
    };
    INJECT[kind]({
      cluster,
      prng: new Prng(seed),
      lengthMs,
      hosts: this.#hosts,
      links: this.#links,
      done: this.done,
      mayCompact: (revision) => {
        this.compacted = Math.max(this.compacted, revision);
      },
      isCalm: () => this.#pending === 0 && this.#hosts.areAllUp(),
      hold: (ms) => {
        this.#heldUntilMs = Math.max(this.#heldUntilMs, cluster.nowMs + ms);
      },
      later,
    });
  }

  #recordEffect(kind: FaultKind, before: Observations): void {
    const after = this.observe();
    const isEffective = FAULT_EFFECTS[kind].some((name) => after[name] > before[name]);
    if (isEffective) this.#count(kind, 0, 1);
  }

  #count(kind: FaultKind, injected: number, effective: number): void {
    const known = this.figures[kind] ?? { injected: 0, effective: 0 };
    this.figures[kind] = {
      injected: known.injected + injected,
      effective: known.effective + effective,
    };
  }
}
