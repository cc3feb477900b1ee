/**
 * Programs on the client library, with an administrator beside them. On top of the plan's faults,
 * their connections stall and break, and their processes pause.
 */
import { Prng } from "#base";
import { Client, ClientError, type ClientOptions } from "#client";
import { SimulatedProcess } from "#fakes";
import { tagOf } from "../../../../src/clients/client/patterns/expiring-put.ts";
import type { SimulatedCluster } from "../../cluster/harness.ts";
import type { Problem } from "../../../support/model/history.ts";
import { lockProblems } from "../../../support/model/lock-checks.ts";
import {
  counterProblems,
  tokenProblems,
  updateProblems,
} from "../../../support/model/pattern-checks.ts";
import { CheckFailed } from "../outcome.ts";
import { Administrator, APP_PREFIX, APP_USER, ROOT_USER } from "./administrator.ts";
import { Program, Records } from "./program.ts";
import { Wire } from "./wire.ts";

const PROGRAMS = 3;
const PAUSE_MAX_MS = 6_000;
/** How long the library may take to catch up and clean up, once no request is delayed any more. */
const CALM_MS = 25_000;

export class PatternTraffic {
  readonly #cluster: SimulatedCluster;
  readonly #prng: Prng;
  readonly #wire: Wire;
  readonly #records = new Records();
  readonly #programs: Program[];
  readonly #root: Client;
  readonly #administrator: Administrator;
  readonly #running: Promise<void>[] = [];

  constructor(cluster: SimulatedCluster, prng: Prng) {
    this.#cluster = cluster;
    this.#prng = prng;
    this.#wire = new Wire(cluster, new Prng(prng.uint32()), prng.chance(0.5));
    this.#root = this.#connect(new SimulatedProcess(cluster.time), { user: ROOT_USER });
    this.#administrator = new Administrator(this.#root, new Prng(prng.uint32()));
    this.#programs = Array.from({ length: PROGRAMS }, (_, at) => {
      const process = new SimulatedProcess(cluster.time);
      const timeoutMs = prng.pick([1_000, 3_000, 10_000]);
      const client = this.#connect(process, { user: APP_USER, namespace: APP_PREFIX, timeoutMs });
      const run = { cluster, prng: new Prng(prng.uint32()), records: this.#records };
      return new Program({ name: `program${at + 1}`, client, process }, run);
    });
  }

  get asked(): number {
    return this.#records.asked;
  }

  get answered(): number {
    return this.#records.answered;
  }

  get refusals(): number {
    return this.asked - this.answered;
  }

  /** Adds the users and starts the programs, before any fault. Advances simulated time. */
  async prepare(): Promise<void> {
    await this.#cluster.settled(this.#administrator.addUsers());
    await this.#cluster.settled(Promise.all(this.#programs.map((program) => program.open())));
  }

  start(): void {
    const prng = this.#prng;
    this.#running.push(...this.#programs.map((program) => program.work()));
    this.#repeat(prng.pick([1_000, 5_000]), () => this.#administrator.act());
    this.#repeat(prng.pick([500, 2_000, 10_000]), () => this.#wire.disturb());
    this.#repeat(prng.pick([10_000, 60_000]), async () => {
      const { process } = prng.pick(this.#programs);
      process.pause();
      await this.#sleep(PAUSE_MAX_MS);
      process.resume();
    });
  }

  /** Stops new calls. Those under way may need the cluster to be healed. */
  finish(): Promise<void> {
    this.#records.isOver = true;
    return Promise.resolve();
  }

  /** On the healed cluster, compares the store with what the programs were told. */
  async settle(): Promise<void> {
    const cluster = this.#cluster;
    await cluster.settled(Promise.all(this.#running), 4 * CALM_MS);
    await cluster.run(Math.max(0, this.#wire.quietFromMs - cluster.nowMs) + 1_000);
    let problems = await cluster.settled(this.#compare());
    for (const endMs = cluster.nowMs + CALM_MS; problems.length > 0 && cluster.nowMs < endMs;) {
      problems = await cluster.settled(this.#compare());
    }
    this.#records.problems.push(...problems);
    for (const program of this.#programs) program.close();
    this.#root.close();
    await cluster.untilApplied();
  }

  check(): void {
    const { problems, holds } = this.#records;
    const [first] = [...problems, ...lockProblems(holds), ...tokenProblems(holds)];
    if (first !== undefined) throw new CheckFailed(first.check, first.text);
  }

  async #compare(): Promise<Problem[]> {
    const problems: Problem[] = [];
    const { updates, sums, unknownIncrements, failedPuts } = this.#records;
    const expect = (isTrue: boolean, check: string, text: string): void => {
      if (!isTrue) problems.push({ check, text });
    };
    const { kv, lease } = this.#root;
    // One more change, which every watch must deliver even if it has just begun again.
    const log = await this.#insist(() => kv.update(`${APP_PREFIX}log`, (old) => old ?? ""));
    await this.#sleep(1, 500);
    const { kvs } = await this.#insist(() => kv.get(APP_PREFIX, { prefix: true }));
    const pairs = kvs.map((pair) => ({ ...pair, key: String(pair.key).slice(APP_PREFIX.length) }));
    const under = (prefix: string) => pairs.filter(({ key }) => key.startsWith(prefix));
    problems.push(...updateProblems(updates, String(log.value).split(" ")));
    problems.push(
      ...counterProblems(sums, unknownIncrements, Number(String(under("count")[0]?.value ?? 0))),
    );

    const strays = [...under("queues/"), ...under("lock/")].map(({ key }) => key);
    expect(strays.length === 0, "no lock is held by nobody", `${strays.join(", ")} is left`);
    const leased = under("leased/").map(({ key }) => key);
    expect(leased.length === 0, "a lease that was given up ends", `${leased.join(", ")} is left`);
    const leaders = this.#programs.filter(({ isLeading }) => isLeading).length;
    const candidates = under("leader/").length;
    const counts = `${leaders} leaders among ${candidates} candidates`;
    expect(leaders === 1 && candidates === PROGRAMS, "every program is a candidate", counts);
    const stored = String(under("map/").map(({ key, value }) => [key, value]));
    const version = under("log")[0]?.version;
    for (const { name, map = [], watchedVersion } of this.#programs) {
      const shown = String([...map]);
      expect(shown === stored, "a live map catches up", `${name} shows ${shown}, not ${stored}`);
      const text = `${name} has version ${watchedVersion}, not ${version}`;
      expect(watchedVersion === version, "a watch catches up", text);
    }

    // A grant that was sent twice can be applied again after the lease has been revoked.
    const { leases } = await this.#insist(() => lease.leases());
    const tag = tagOf(`${APP_PREFIX}expiring`);
    const left = leases.filter((id) => id >> 32n === tag && this.#wire.grants.get(id) === 1).length;
    const text = `${left} leases are left after ${failedPuts} failed puts`;
    expect(left <= 1 + failedPuts, "a put revokes the lease that it replaces", text);
    return problems;
  }

  async #insist<T>(call: () => Promise<T>): Promise<T> {
    for (; ; await this.#sleep(500)) {
      try {
        return await call();
      } catch (error) {
        if (!(error instanceof ClientError)) throw error;
        this.#cluster.note(`the final check: ${error.message}`);
      }
    }
  }

  #connect(process: SimulatedProcess, options: Omit<ClientOptions, "endpoints">): Client {
    const endpoints = () => this.#cluster.nodes.flatMap(({ clientUrls }) => clientUrls);
    const client = new Client({ ...options, endpoints: endpoints() }, this.#wire.seamsOf(process));
    process.every(1_000, () => client.setEndpoints(endpoints()));
    return client;
  }

  #repeat(restMaxMs: number, act: () => unknown): void {
    const run = async (): Promise<void> => {
      for (await this.#sleep(restMaxMs); !this.#records.isOver; await this.#sleep(restMaxMs)) {
        await act();
      }
    };
    this.#running.push(run());
  }

  #sleep(maxMs: number, minMs = 1): Promise<void> {
    const ms = minMs + this.#prng.below(maxMs);
    return new Promise((resolve) => void this.#cluster.time.after(ms, resolve));
  }
}
