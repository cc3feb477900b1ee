import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng, TransferChecksum } from "#base";
import { errors } from "#errors";
import { systemDigests as digests } from "#host";
import type {
  PeerCaller,
  PeerHandler,
  PeerReport,
  PeerNetwork,
  Receipt,
  SnapshotArrival,
  SnapshotSource,
} from "#peer-api";
import { emptyRaftMessage, type Message, MessageType } from "#wire";
import { ManualTime } from "./manual-time.ts";
import { SimulatedNetwork } from "./simulated-network.ts";
import { SimulatedProcess } from "./simulated-process.ts";
import type { LinkConditions } from "./network-fabric.ts";

/** A stub member that records what it receives. */
class StubMember implements PeerHandler {
  readonly id: bigint;
  readonly clusterId = 7n;
  readonly host: string;
  readonly process: SimulatedProcess;
  readonly notes: string[] = [];
  readonly messages: Message[] = [];
  network!: PeerNetwork;
  receipt: Receipt = "taken";
  kept = Buffer.alloc(0);
  snapshots: { bytes: Buffer; offset: number; isIntact: boolean }[] = [];

  constructor(id: number, time: ManualTime) {
    this.id = BigInt(id);
    this.host = `h${id}`;
    this.process = new SimulatedProcess(time);
  }

  incarnation: string | undefined;

  admits(caller: PeerCaller): boolean {
    return (caller.incarnation ?? this.incarnation) === this.incarnation;
  }

  report(): PeerReport {
    const { id, clusterId, incarnation } = this;
    const known = { id, clusterId, incarnation, members: this.members(), isHoldfast: true };
    return { ...known, leader: 0n, isLeader: false, data: undefined, replacing: [] };
  }

  receive(message: Message): Receipt {
    this.messages.push(message);
    return this.receipt;
  }

  async receiveSnapshot(arrival: SnapshotArrival): Promise<void> {
    this.kept = this.kept.subarray(0, arrival.offset);
    for await (const chunk of arrival.chunks) this.kept = Buffer.concat([this.kept, chunk]);
    const checksum = new TransferChecksum(digests).update(this.kept).end();
    const isIntact = arrival.checksum()?.equals(checksum) === true;
    this.snapshots.push({ bytes: this.kept, offset: arrival.offset, isIntact });
  }

  async snapshotOffset(): Promise<number> {
    return this.kept.length;
  }

  isRemoved(): boolean {
    return false;
  }

  members(): [] {
    return [];
  }

  versions(): { server: string; cluster: string } {
    return { server: "3.7.1", cluster: "3.7.0" };
  }

  async renewForPeer(leaseId: bigint): Promise<number> {
    if (leaseId === 1n) return 60;
    throw errors.NotPrimaryLessor;
  }

  async leaseTimesForPeer(): Promise<{ ttlSeconds: number; grantedTtlSeconds: number; keys: [] }> {
    return { ttlSeconds: 1, grantedTtlSeconds: 2, keys: [] };
  }

  async promoteForPeer(): Promise<[]> {
    return [];
  }

  replaceForPeer(): Promise<never> {
    throw new Error("not asked");
  }

  hashKvForPeer(): Promise<never> {
    return new Promise(() => undefined);
  }

  unreachable(id: bigint): void {
    this.notes.push(`unreachable ${id}`);
  }

  snapshotSent(id: bigint, isFailure: boolean): void {
    this.notes.push(`snapshot ${id} ${isFailure ? "failed" : "done"}`);
  }

  processGone(id: bigint): void {
    this.notes.push(`gone ${id}`);
  }

  removedByPeers(): void {
    this.notes.push("removed");
  }
}

class Fixture {
  readonly time = new ManualTime();
  readonly network: SimulatedNetwork;
  readonly stations: StubMember[];

  constructor(link: Partial<LinkConditions> = {}, seed = 1) {
    this.network = new SimulatedNetwork({ time: this.time, prng: new Prng(seed), digests, link });
    this.stations = [1, 2, 3].map((id) => new StubMember(id, this.time));
    for (const station of this.stations) this.open(station);
  }

  open(station: StubMember): void {
    const { host, process } = station;
    const urls = [`http://${host}:2380`];
    station.network = this.network.open({ host, urls, process });
    station.network.listen(station);
    for (const { id, host: name } of this.stations) {
      if (id !== station.id) station.network.add(id, [`http://${name}:2380`]);
    }
  }

  station(id: number): StubMember {
    return this.stations[id - 1] as StubMember;
  }

  async pass(ms: number): Promise<void> {
    for (let at = 0; at < ms; at += 1) {
      this.time.advance(1);
      await new Promise((resolve) => setImmediate(resolve));
    }
  }

  /** Sends numbered messages from member 1 to member 2, and returns the numbers as they arrived. */
  async send(count: number): Promise<number[]> {
    for (let number = 1; number <= count; number += 1) {
      this.station(1).network.send(heartbeat(number));
    }
    await this.pass(50);
    return this.station(2).messages.map(({ commit }) => commit);
  }
}

function heartbeat(commit: number): Message {
  return { ...emptyRaftMessage(), type: MessageType.HEARTBEAT, from: 1n, to: 2n, term: 1, commit };
}

function snapshotOf(bytes: Buffer): SnapshotSource & { isClosed: boolean } {
  return {
    isClosed: false,
    sizeBytes: bytes.length,
    async *read(offset) {
      for (let lo = offset; lo < bytes.length; lo += 20_000) yield bytes.subarray(lo, lo + 20_000);
    },
    close() {
      this.isClosed = true;
    },
  };
}

function snapshotMessage(): Message {
  const confState = {
    voters: [1n, 2n],
    learners: [],
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  };
  const snapshot = { data: Buffer.alloc(0), metadata: { confState, index: 9, term: 1 } };
  return { ...emptyRaftMessage(), type: MessageType.SNAP, from: 1n, to: 2n, term: 1, snapshot };
}

const ORDERED = Array.from({ length: 200 }, (_, at) => at + 1);

test("SimulatedNetwork: a link without faults delivers all messages in order", async () => {
  const fixture = new Fixture({ delayMinMs: 0, delayMaxMs: 20 });
  assert.deepEqual(await fixture.send(200), ORDERED);
  assert.deepEqual(fixture.station(1).notes, []);
});

test("SimulatedNetwork: loss, duplication and reordering all occur, and repeat with the same seed", async () => {
  const link = { lossRate: 0.1, duplicateRate: 0.1, reorderRate: 0.3, delayMaxMs: 20 };
  const arrived = await new Fixture(link, 5).send(200);
  assert.ok(
    ORDERED.some((number) => !arrived.includes(number)),
    "some are lost",
  );
  assert.ok(new Set(arrived).size < arrived.length, "some come twice");
  assert.ok(
    arrived.some((number, at) => number < (arrived[at - 1] ?? 0)),
    "some overtake",
  );
  assert.deepEqual(await new Fixture(link, 5).send(200), arrived);
  assert.notDeepEqual(await new Fixture(link, 6).send(200), arrived);
});

test("SimulatedNetwork: cutting one direction leaves the other working", async () => {
  const fixture = new Fixture();
  fixture.network.cutOneWay("h1", "h2");
  assert.deepEqual(await fixture.send(3), []);
  assert.deepEqual(fixture.station(1).notes, ["unreachable 2", "unreachable 2", "unreachable 2"]);
  assert.equal(fixture.station(1).network.connectedSinceMs(2n), undefined);
  fixture.station(2).network.send({ ...heartbeat(9), from: 2n, to: 1n });
  await fixture.pass(5);
  assert.equal(fixture.station(1).messages.length, 1);
  fixture.network.heal();
  assert.equal(fixture.station(1).network.connectedSinceMs(2n), fixture.time.monotonicMs());
  assert.deepEqual(await fixture.send(3), [1, 2, 3]);
});

test("SimulatedNetwork: a partition blocks messages between groups, but not within one", async () => {
  const fixture = new Fixture();
  fixture.network.partition([["h1"], ["h2", "h3"]]);
  fixture.station(2).network.send({ ...heartbeat(1), from: 2n, to: 3n });
  fixture.station(2).network.send({ ...heartbeat(1), from: 2n, to: 1n });
  await fixture.pass(5);
  assert.deepEqual(
    fixture.stations.map(({ messages }) => messages.length),
    [0, 0, 1],
  );
});

test("SimulatedNetwork: a paused process gets its messages and timers when it resumes", async () => {
  const fixture = new Fixture();
  const { process, messages } = fixture.station(2);
  let ticks = 0;
  process.every(1, () => {
    ticks += 1;
  });
  process.pause();
  assert.deepEqual(await fixture.send(3), []);
  assert.equal(ticks, 0);
  process.resume();
  fixture.time.turn();
  assert.equal(messages.length, 3);
  assert.equal(ticks, 1, "a timer that came due many times comes once");
});

test("SimulatedNetwork: when a process ends, peers are notified and their requests are refused", async () => {
  const fixture = new Fixture();
  const endpoint = fixture.network.endpointOf("h2");
  assert.ok(endpoint !== undefined);
  fixture.network.announceGone(endpoint);
  endpoint.process.end();
  assert.deepEqual(await fixture.send(1), []);
  assert.deepEqual(fixture.station(1).notes, ["gone 2", "unreachable 2"]);
  await assert.rejects(within(fixture, fixture.station(1).network.versions(2n)), /refused/);
});

test("SimulatedNetwork: a removed member learns of its removal from a rejected message", async () => {
  const fixture = new Fixture();
  fixture.station(2).receipt = "senderRemoved";
  await fixture.send(1);
  assert.deepEqual(fixture.station(1).notes, ["removed"]);
});

test("SimulatedNetwork: peer requests return results or etcd errors, time out, or fail on a cut", async () => {
  const fixture = new Fixture();
  const { network } = fixture.station(1);
  assert.equal(await within(fixture, network.keepAlive(2n, 1n)), 60);
  await assert.rejects(within(fixture, network.keepAlive(2n, 2n)), errors.NotPrimaryLessor);
  assert.deepEqual(await within(fixture, network.versions(3n)), {
    server: "3.7.1",
    cluster: "3.7.0",
  });
  await assert.rejects(within(fixture, network.hashKv(2n, 1)), /in time/);
  const asked = network.hashKv(2n, 1);
  asked.catch(() => undefined);
  await fixture.pass(2);
  fixture.network.cut("h1", "h2");
  await assert.rejects(within(fixture, asked), /broke/);
});

function within<T>(fixture: Fixture, promise: Promise<T>): Promise<T> {
  promise.catch(() => undefined);
  return fixture.pass(1_100).then(() => promise);
}

test("SimulatedNetwork: an interrupted snapshot transfer resumes at its offset", async () => {
  const fixture = new Fixture();
  const bytes = new Prng(3).bytes(100_000);
  const source = snapshotOf(bytes);
  fixture.network.breakNextSnapshot(50_000);
  fixture.station(1).network.sendSnapshot(snapshotMessage(), source);
  await fixture.pass(200);
  assert.deepEqual(fixture.station(1).notes, ["snapshot 2 done"]);
  const [snapshot] = fixture.station(2).snapshots;
  assert.ok(snapshot !== undefined && snapshot.offset > 0 && snapshot.isIntact);
  assert.ok(snapshot.bytes.equals(bytes));
  assert.ok(source.isClosed);
});

test("SimulatedNetwork: the sender is notified if the receiver dies during a snapshot transfer", async () => {
  const fixture = new Fixture();
  fixture.station(1).network.sendSnapshot(snapshotMessage(), snapshotOf(Buffer.alloc(200_000)));
  await fixture.pass(3);
  assert.ok(fixture.station(2).kept.length > 0);
  fixture.station(2).process.end();
  await fixture.pass(500);
  assert.deepEqual(fixture.station(1).notes, ["snapshot 2 failed"]);
});
