/** Clients and a whole member, on simulated time and a network that a test breaks. */
import assert from "node:assert/strict";
import { Prng } from "#base";
import type { ClientOptions, KeyValue } from "#client";
import { connectionPair, ManualTime, type PairedConnection } from "#fakes";
import { Client } from "../../../src/clients/client/client.ts";
import { Service } from "../service/harness.ts";

export const STEP_MS = 50;
/** The endpoint whose responses take a step. All endpoints lead to the same member. */
export const FAR = "http://far:1";

interface Wire {
  readonly endpoint: string;
  readonly client: PairedConnection;
  readonly server: PairedConnection;
  readonly isReliable: boolean;
  losesResponses: boolean;
  /** When the responses that wait on a far connection arrive. */
  dueMs?: number | undefined;
}

export class Rig {
  /** The time of the clients under test, which therefore own all of its timers. */
  readonly time = new ManualTime(0);
  /** A client that no fault affects. */
  readonly admin: Client;
  service: Service;
  /** Refuses new connections. */
  isDown = false;
  /** Delivers nothing, and closes nothing. */
  isSilent = false;
  /** Called with the bytes that a client under test sends, before the member gets them. */
  onSent: ((endpoint: string, bytes: Buffer) => void) | undefined;
  readonly #adminTime = new ManualTime(0);
  readonly #prng = new Prng(1);
  #wires: Wire[] = [];
  #restores = 0;

  private constructor(service: Service) {
    this.service = service;
    this.admin = this.#connect({ endpoints: "admin:1" }, this.#adminTime);
  }

  static async open(): Promise<Rig> {
    return new Rig(await Service.open());
  }

  connect(options: Partial<ClientOptions> = {}): Client {
    return this.#connect({ endpoints: "near:1", ...options }, this.time);
  }

  #connect(options: ClientOptions, time: ManualTime): Client {
    const isReliable = time !== this.time;
    const open = async (endpoint: string) => {
      if (this.isDown && !isReliable) throw new Error("ECONNREFUSED");
      const [client, server] = connectionPair();
      this.#wires.push({ endpoint, client, server, isReliable, losesResponses: false });
      this.service.server.serve(server);
      return Object.assign(client, { start: () => undefined });
    };
    const entropy = { bytes: (count: number) => this.#prng.bytes(count) };
    return new Client(options, {
      clock: time,
      timers: time,
      backgroundTimers: time,
      entropy,
      open,
    });
  }

  get #faulty(): Wire[] {
    return this.#wires.filter(({ client, isReliable }) => !isReliable && !client.isClosed);
  }

  /** The open connections of the clients under test. */
  get connectionCount(): number {
    return this.#faulty.length;
  }

  cut(): void {
    for (const { client } of this.#faulty) client.destroy();
  }

  /** The open connections still carry requests, but no responses. */
  loseResponses(): void {
    for (const wire of this.#faulty) wire.losesResponses = true;
  }

  /** Ends all faults. */
  heal(): void {
    this.isDown = false;
    this.isSilent = false;
    for (const { client, losesResponses } of this.#faulty) if (losesResponses) client.destroy();
  }

  async compact(): Promise<void> {
    // The write makes sure that there is a new revision to compact to.
    const { header } = await this.end(this.admin.kv.put("compacted", ""));
    await this.end(this.admin.kv.compact(header.revision, { physical: true }));
  }

  /** Replaces the cluster with a new one that has only `pairs`, at low revisions. */
  async restore(pairs: readonly Pick<KeyValue, "key" | "value">[]): Promise<void> {
    this.#restores += 1;
    const service = await Service.open({ seed: 100 + this.#restores });
    for (const { key, value } of pairs) await service.put({ key: key.toString("latin1"), value });
    await service.pass(500);
    this.service = service;
    for (const { client } of this.#wires.splice(0)) client.destroy();
  }

  async list(prefix: string): Promise<readonly KeyValue[]> {
    return (await this.end(this.admin.kv.get(prefix, { prefix: true }))).kvs;
  }

  #deliver(): boolean {
    let hasMoved = false;
    this.#wires = this.#wires.filter(({ client }) => !client.isClosed);
    for (const wire of [...this.#wires]) {
      const { endpoint, client, server, isReliable } = wire;
      if (this.isSilent && !isReliable) continue;
      if (!isReliable && this.onSent !== undefined && client.bufferedBytes > 0) {
        const bytes = client.takeWritten();
        client.write(bytes);
        this.onSent(endpoint, bytes);
      }
      hasMoved = client.deliver() || hasMoved;
      if (wire.losesResponses) server.takeWritten();
      else if (!this.#isDelayed(wire)) hasMoved = server.deliver() || hasMoved;
    }
    return hasMoved;
  }

  #isDelayed(wire: Wire): boolean {
    if (wire.endpoint !== FAR || wire.server.bufferedBytes === 0) return false;
    const nowMs = this.time.monotonicMs();
    wire.dueMs ??= nowMs + STEP_MS;
    if (wire.dueMs > nowMs) return true;
    wire.dueMs = undefined;
    return false;
  }

  /** One turn of the event loop. Returns whether anything was delivered or is left to do. */
  async round(): Promise<boolean> {
    const times = [this.time, this.#adminTime, this.service.time];
    for (const time of times) time.turn();
    const hasMoved = this.#deliver();
    await new Promise((resolve) => setImmediate(resolve));
    return hasMoved || times.some(({ hasSoon }) => hasSoon);
  }

  /** Runs everything that needs no time. */
  async settle(): Promise<void> {
    for (let quiet = 0; quiet < 2;) quiet = (await this.round()) ? 0 : quiet + 1;
  }

  async pass(ms: number): Promise<void> {
    await this.settle();
    for (let passed = 0; passed < ms; passed += STEP_MS) {
      for (const time of [this.time, this.#adminTime, this.service.time]) time.advance(STEP_MS);
      if (await this.round()) await this.settle();
    }
  }

  /** Passes time until `isTrue`, which must take less than a simulated minute. */
  async until(isTrue: () => boolean, what = String(isTrue)): Promise<void> {
    await this.settle();
    for (let passed = 0; !isTrue(); passed += STEP_MS) {
      assert.ok(passed < 60_000, `this never became true: ${what}`);
      await this.pass(STEP_MS);
    }
  }

  async end<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => (isSettled = true));
    await this.until(() => isSettled, "a call ends");
    return await promise;
  }
}
