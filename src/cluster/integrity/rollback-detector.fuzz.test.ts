/**
 * Runs Raft nodes with rollback detectors, and rolls back one node's disk while its votes and
 * acknowledgements are still in flight. ROLLBACK_SCHEDULES sets the number of random schedules.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { ETCD_RAFT_OPTIONS, NONE, RawNode } from "#raft";
import { MemoryStorage } from "#fakes/memory-storage";
import { emptyConfState, type Watermark, type Message, MessageType } from "#wire";
import { RollbackDetector } from "./rollback-detector.ts";
import type { RollbackProtection } from "./vote-guard.ts";

const SCHEDULES = Number(process.env["ROLLBACK_SCHEDULES"] ?? 300);
const THREE = [1n, 2n, 3n];
const FIVE = [...THREE, 4n, 5n];
const ROLLED_BACK = 3n;

class Disk extends MemoryStorage {
  epoch = 0;
  watermarks: Watermark[] = [];
  readonly #ids: readonly bigint[];

  constructor(ids: readonly bigint[]) {
    super();
    this.#ids = ids;
  }

  override initialState(): ReturnType<MemoryStorage["initialState"]> {
    return { ...super.initialState(), confState: { ...emptyConfState(), voters: [...this.#ids] } };
  }

  image(): Disk {
    const copy = new Disk(this.#ids);
    copy.epoch = this.epoch;
    copy.watermarks = [...this.watermarks];
    const entries = this.entries(1, this.lastIndex() + 1, Number.POSITIVE_INFINITY);
    assert.ok(typeof entries !== "string");
    copy.append(entries);
    copy.setHardState(this.initialState().hardState);
    return copy;
  }
}

class Host {
  readonly id: bigint;
  disk: Disk;
  node!: RawNode;
  detector!: RollbackDetector;
  readonly #world: World;

  constructor(id: bigint, world: World) {
    this.id = id;
    this.disk = new Disk(world.ids);
    this.#world = world;
  }

  start(): void {
    const { disk, id } = this;
    const { ids, prng, protection, isMutant } = this.#world;
    disk.epoch += 1;
    this.node = new RawNode({
      ...ETCD_RAFT_OPTIONS,
      preVote: false,
      checkQuorum: false,
      id,
      storage: disk,
      prng: new Prng(prng.uint32()),
      readEpoch: BigInt(prng.uint32()),
    });
    this.detector = new RollbackDetector({
      isRemoved: () => false,
      mayBeForeign: () => false,
      id,
      bootEpoch: { epoch: disk.epoch, nonce: 1 + prng.below(1_000_000), base: 0 },
      watermarks: disk.watermarks,
      protection,
      nowMs: 0,
      waitMs: () => 10,
      view: () => {
        const { term, vote, log, role } = this.node.raft;
        const { committed, applied } = log;
        const votedTerm = vote === NONE ? Math.max(0, term - 1) : term;
        const at = { lastTerm: log.lastTerm(), lastIndex: log.lastIndex() };
        const isLeader = role === "leader";
        // Writes are durable at once in this model.
        const isLeaderOnDisk = isLeader;
        const roles = { hasLeader: this.node.raft.lead !== 0n, isLeader, isLeaderOnDisk };
        return { ...at, term, votedTerm, committed, applied, ...roles };
      },
      voterLists: () => [{ index: 0, voters: ids }],
      others: () =>
        ids.filter((other) => other !== id).map((other) => ({ id: other, isVoter: true })),
      send: (message) => {
        if (this.detector.sends(message)) this.#world.send(message);
      },
      save: () => {
        disk.watermarks = this.detector.watermarks.all();
        this.detector.watermarks.isDirty = false;
        return Promise.resolve(true);
      },
      onNewBootEpoch: (other) => {
        if (!isMutant) this.node.forgetPromises(other);
      },
      proven: () => {
        this.#world.found += 1;
      },
    });
    if (!isMutant) return;
    // Deliberate bug for the fuzzer to find: accept messages from stale boot epochs.
    const { watermarks } = this.detector;
    const observeEpoch = watermarks.observeEpoch.bind(watermarks);
    watermarks.observeEpoch = (from, bootEpoch) => {
      const comparison = observeEpoch(from, bootEpoch);
      return comparison === "stale" ? "known" : comparison;
    };
  }

  receive(message: Message): void {
    if (this.detector.takes(message)) this.node.step(message);
  }

  campaign(): void {
    if (!this.detector.mayCampaign) return;
    if (!this.detector.mayVote) this.#world.campaignedEarly += 1;
    this.node.campaign();
  }

  work(): void {
    const { raft } = this.node;
    while (this.node.hasReady()) {
      const ready = this.node.ready();
      if (ready.hardState !== undefined) this.disk.setHardState(ready.hardState);
      this.disk.append(ready.entries);
      for (const entry of ready.committedEntries) this.#world.committed(this.id, entry);
      for (const message of ready.messages)
        if (this.detector.sends(message)) this.#world.send(message);
      this.node.advance();
    }
    if (raft.role === "leader") this.#world.leads(this.id, raft.term);
  }
}

class World {
  readonly prng: Prng;
  readonly ids: readonly bigint[];
  readonly protection: RollbackProtection;
  readonly isMutant: boolean;
  readonly hosts: Host[];
  /** The nodes that campaign, and those that are unreachable. */
  candidates = [1n, 2n];
  gone: readonly bigint[] = [];
  /** The number of campaigns that a node started before all its handshakes were done. */
  campaignedEarly = 0;
  readonly breaches: string[] = [];
  found = 0;
  /** While set, most messages from the node that will be rolled back are delayed. */
  isHolding = false;
  held: Message[] = [];
  #pool: Message[] = [];
  readonly #leaders = new Map<number, bigint>();
  readonly #log = new Map<number, string>();
  #written = 0;

  constructor(seed: number, ids: readonly bigint[], isMutant: boolean) {
    this.prng = new Prng(seed);
    this.ids = ids;
    this.protection = ids === FIVE ? "strict" : "detect";
    this.isMutant = isMutant;
    this.hosts = ids.map((id) => new Host(id, this));
    for (const host of this.hosts) host.start();
  }

  host(id: bigint): Host {
    return this.hosts[Number(id) - 1] as Host;
  }

  send(message: Message): void {
    // Deep copy, as on the wire, so that the sender cannot change the message later.
    const copy = structuredClone(message);
    for (const entry of copy.entries) entry.data = Buffer.from(entry.data);
    copy.context = Buffer.from(copy.context);
    if (copy.note !== undefined) copy.note = Buffer.from(copy.note);
    const isOld = copy.from === ROLLED_BACK && copy.type !== MessageType.HELLO;
    // Delay the second candidate's requests, so that they reach a node that forgot its vote.
    const isSecond = copy.from === 2n && copy.type === MessageType.VOTE;
    const isKept = (isOld && this.prng.chance(0.9)) || (isSecond && this.prng.chance(0.5));
    if (this.isHolding && isKept) this.held.push(copy);
    else this.#pool.push(copy);
  }

  leads(id: bigint, term: number): void {
    const known = this.#leaders.get(term);
    this.#leaders.set(term, id);
    if (known !== undefined && known !== id) this.breaches.push(`two leaders in term ${term}`);
  }

  committed(
    by: bigint,
    { index, term, data }: { index: number; term: number; data: Buffer },
  ): void {
    const text = `${term}:${data.toString()}`;
    const known = this.#log.get(index);
    this.#log.set(index, text);
    if (known !== undefined && known !== text) {
      this.breaches.push(`index ${index} is ${text} at ${by}, and was ${known}`);
    }
  }

  async step(campaigns: number): Promise<void> {
    const { prng } = this;
    const host = prng.pick(this.hosts);
    const dice = prng.below(10);
    if (prng.chance(campaigns)) this.host(prng.pick(this.candidates)).campaign();
    else if (dice === 0) host.detector.tick(0);
    else if (dice === 1 && host.detector.mayVote) host.node.tick();
    else if (dice === 2 && host.node.raft.role === "leader") {
      this.#written += 1;
      host.node.propose(Buffer.from(String(this.#written)));
    } else this.#deliver();
    if (this.held.length > 0 && !this.isHolding && prng.chance(0.05)) {
      this.#pool.push(...this.held.splice(prng.below(this.held.length), 1));
    }
    for (const one of this.hosts) one.work();
    await Promise.resolve();
  }

  #deliver(): void {
    if (this.#pool.length === 0) return;
    const [message] = this.#pool.splice(this.prng.below(this.#pool.length), 1);
    if (message === undefined || this.prng.chance(0.02)) return;
    if (this.gone.includes(message.from) || this.gone.includes(message.to)) return;
    this.host(message.to).receive(message);
  }

  async steps(count: number, campaigns: number): Promise<void> {
    for (let left = count; left > 0; left -= 1) await this.step(campaigns);
  }

  async settle(): Promise<void> {
    this.#pool.push(...this.held.splice(0));
    for (let left = 2_000; left > 0 && this.#pool.length > 0; left -= 1) {
      this.#deliver();
      for (const one of this.hosts) one.work();
      await Promise.resolve();
    }
  }
}

async function schedule(seed: number, ids: readonly bigint[], isMutant: boolean): Promise<World> {
  const world = new World(seed, ids, isMutant);
  const { prng } = world;
  for (const host of world.hosts) host.detector.tick(0);
  await world.settle();
  await world.steps(prng.below(60), prng.pick([0, 0, 0.05]));
  const old = world.host(ROLLED_BACK);
  const image = old.disk.image();
  world.isHolding = true;
  // The other two campaign in the same term, so the rolled-back node could vote for both.
  world.host(1n).campaign();
  world.host(2n).campaign();
  await world.steps(5 + prng.below(40), prng.pick([0, 0.1]));
  world.isHolding = false;
  old.disk = image;
  if (ids === FIVE) {
    world.candidates = [1n, ROLLED_BACK];
    world.gone = prng.pick([[], [1n], [2n], [1n, 4n], [2n, 5n]]);
  }
  old.start();
  old.detector.tick(0);
  await world.steps((60 + prng.below(60)) * (ids.length - 2), prng.pick([0, 0.05]));
  world.gone = [];
  await world.settle();
  return world;
}

test(`RollbackDetector: a rollback with votes and acknowledgements in flight keeps one leader per term and all commits (${SCHEDULES} schedules)`, async () => {
  let found = 0;
  for (let seed = 1; seed <= SCHEDULES; seed += 1) {
    const { breaches, found: now } = await schedule(seed, THREE, false);
    assert.deepEqual(breaches, [], `seed ${seed}`);
    found += now;
  }
  assert.ok(found > 0 && found < SCHEDULES, "some are found, others have lost nothing yet");
});

test("RollbackDetector: strict protection keeps Raft safe with five nodes, up to two unreachable, when the rolled-back one campaigns", async () => {
  let campaignedEarly = 0;
  for (let seed = 1; seed <= SCHEDULES; seed += 1) {
    const world = await schedule(seed, FIVE, false);
    assert.deepEqual(world.breaches, [], `seed ${seed}`);
    campaignedEarly += world.campaignedEarly;
  }
  assert.ok(campaignedEarly > 0, "some campaign before all handshakes are done");
});

test("RollbackDetector: without boot epoch checks, the fuzzer finds two leaders in a term or a lost commit", async () => {
  for (let seed = 1; ; seed += 1) {
    assert.ok(seed < 400, "no schedule shows the difference");
    if ((await schedule(seed, THREE, true)).breaches.length > 0) return;
  }
});
