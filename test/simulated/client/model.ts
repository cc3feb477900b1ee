/** Runs random commands and faults against one stateful part of the client library. */
import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import * as fc from "fast-check";
import type { Client } from "#client";
import { Rig } from "./rig.ts";

const RUNS = Number(process.env["CLIENT_RUNS"] ?? 20);
/** The TTL of every lease in a run. */
export const TTL_SECONDS = 5;

/** `pick` is a small random number, with which a command chooses its key, client or task. */
type Command = (pick: number) => unknown;

export interface Subject<Name extends string> {
  readonly commands: Readonly<Record<Name, Command>>;
  /** Runs after each command. */
  check?(): void;
  /** Runs once the faults have ended: checks the final state, and closes what is still open. */
  finish(): Promise<void>;
}

export class Run {
  readonly rig: Rig;
  readonly clients: readonly [Client, Client];
  /** How many restores there have been. */
  restores = 0;
  /** How many faults of any kind there have been. */
  faults = 0;
  readonly #controllers: AbortController[] = [];
  readonly #tasks: Promise<unknown>[] = [];
  readonly #failures: unknown[] = [];

  constructor(rig: Rig) {
    this.rig = rig;
    this.clients = [rig.connect(), rig.connect()];
  }

  client(pick: number): Client {
    return this.clients[pick % 2] as Client;
  }

  /** Returns a controller whose signal must have no listener at the end of the run. */
  controller(): AbortController {
    const controller = new AbortController();
    this.#controllers.push(controller);
    return controller;
  }

  /** Starts a part of the program. It must end by the end of the run, and must not throw. */
  spawn(task: () => Promise<unknown>): void {
    this.#tasks.push(task().catch((error: unknown) => this.#failures.push(error)));
  }

  throwFailure(): void {
    if (this.#failures.length > 0) throw this.#failures[0];
  }

  /** Waits for all tasks, and checks that they have left nothing behind. */
  async close(): Promise<void> {
    const { rig } = this;
    await rig.end(Promise.all(this.#tasks));
    this.throwFailure();
    const leases = async () => (await rig.end(rig.admin.lease.leases())).leases;
    // A lease whose grant got no response can only expire.
    if ((await leases()).length > 0 && this.faults > 0) await rig.pass(2 * TTL_SECONDS * 1000);
    assert.deepEqual(await leases(), [], "a lease remains");
    for (const client of this.clients) client.close();
    await rig.settle();
    assert.equal(rig.connectionCount, 0, "a socket remains");
    assert.equal(rig.time.nextDueMs, undefined, "a timer remains");
    const listeners = this.#controllers.flatMap(({ signal }) => getEventListeners(signal, "abort"));
    assert.equal(listeners.length, 0, "a listener remains");
  }
}

const FAULTS: Readonly<Record<string, (run: Run, pick: number) => unknown>> = {
  reconnect: ({ rig }) => rig.cut(),
  loseResponses: ({ rig }) => rig.loseResponses(),
  outage: ({ rig }) => {
    rig.isDown = true;
    rig.cut();
  },
  heal: ({ rig }) => rig.heal(),
  compact: ({ rig }) => rig.compact(),
  restore: async (run, pick) => {
    const kept = (await run.rig.list("")).filter(({ lease }) => lease === 0n).slice(pick % 2);
    run.restores += 1;
    await run.rig.restore(kept);
  },
  wait: ({ rig }, pick) => rig.pass([100, 300, 1_000, 7_000][pick % 4] as number),
};

/** `names` may repeat a command to make it more frequent. */
export async function checkModel<const Name extends string>(
  names: readonly Name[],
  start: (run: Run) => Promise<Subject<Name>>,
): Promise<void> {
  const step = (name: fc.Arbitrary<string>) =>
    // After `rounds` turns of the event loop the next step begins, so it can hit a call half-way.
    fc.record({ name, pick: fc.nat(11), rounds: fc.constantFrom(Infinity, Infinity, 0, 1, 3, 6) });
  const own = fc.constantFrom<string>(...names);
  const fault = fc.constantFrom(...Object.keys(FAULTS), "heal", "wait");
  const mixed = fc.oneof({ arbitrary: own, weight: 3 }, { arbitrary: fault, weight: 1 });
  const steps = fc.oneof(
    { arbitrary: fc.array(step(mixed), { maxLength: 50, size: "max" }), weight: 3 },
    { arbitrary: fc.array(step(own), { maxLength: 100, size: "max" }), weight: 1 },
  );
  const property = fc.asyncProperty(steps, async (plan) => {
    const rig = await Rig.open();
    const run = new Run(rig);
    const subject = await start(run);
    for (const { name, pick, rounds } of plan) {
      if (name in FAULTS) run.faults += 1;
      await (name in FAULTS ? FAULTS[name]?.(run, pick) : subject.commands[name as Name](pick));
      if (rounds === Infinity) await rig.settle();
      else for (let round = 0; round < rounds; round += 1) await rig.round();
      run.throwFailure();
      subject.check?.();
    }
    rig.heal();
    await subject.finish();
    await run.close();
  });
  await fc.assert(property, { seed: Number(process.env["SEED"] ?? 1), numRuns: RUNS });
}

/** Holds a consumer back until the test lets it take a step. */
export class Gate {
  #isOpen = false;
  readonly #waiting: (() => void)[] = [];

  async pass(): Promise<void> {
    if (!this.#isOpen) await new Promise<void>((resolve) => this.#waiting.push(resolve));
  }

  step(): void {
    for (const resolve of this.#waiting.splice(0)) resolve();
  }

  open(): void {
    this.#isOpen = true;
    this.step();
  }
}
