import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeMemberRecord } from "#apply";
import { MemoryBackend, StableStorage } from "#fakes/memory-backend";
import {
  ConfChangeType,
  emptyPutRequest,
  encodeConfChange,
  type Entry,
  EntryType,
  marshal,
  marshalRaftRequest,
  type RaftOperation,
} from "#wire";
import { Replay } from "./replay.ts";

const yieldToLoop = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function normal(index: number, operation: RaftOperation): Entry {
  const data = marshalRaftRequest({
    header: { memberPrefix: 0, sequence: 0, username: "", authRevision: 0 },
    operation,
  });
  return { type: EntryType.NORMAL, term: 2, index, data };
}

function put(index: number, key: string): Entry {
  const value = Buffer.from(`value ${index}`);
  return normal(index, { kind: "put", put: { ...emptyPutRequest(), key, value } });
}

function confChange(index: number, type: number, nodeId: bigint, more: object = {}): Entry {
  const record = { id: nodeId, peerUrls: [`http://h:${nodeId}`], isLearner: false, name: "" };
  const text = encodeMemberRecord({ ...record, clientUrls: [], ...more });
  const change = { id: 0n, type, nodeId, context: Buffer.from(text) };
  return {
    type: EntryType.CONF_CHANGE,
    term: 2,
    index,
    data: marshal(encodeConfChange, change),
  };
}

const LOG: readonly Entry[] = [
  confChange(1, ConfChangeType.ADD_NODE, 5n),
  confChange(2, ConfChangeType.ADD_LEARNER, 6n),
  put(3, "a"),
  put(4, "b"),
  { type: EntryType.NORMAL, term: 2, index: 5, data: Buffer.alloc(0) },
  { type: EntryType.NORMAL, term: 2, index: 6, data: Buffer.alloc(0) },
  confChange(7, ConfChangeType.ADD_NODE, 6n),
  confChange(8, ConfChangeType.UPDATE_NODE, 5n, { peerUrls: ["http://new:5"] }),
  confChange(9, ConfChangeType.ADD_NODE, 7n),
  confChange(10, ConfChangeType.REMOVE_NODE, 7n),
  normal(11, {
    kind: "memberAttributesSet",
    memberId: 6n,
    attributes: { name: "six", clientUrls: ["http://c:6"] },
  }),
  put(12, "a"),
];

test("Replay: applies requests and configuration changes, and commits the applied point", async () => {
  const backend = new MemoryBackend();
  const replay = await Replay.open(backend, yieldToLoop);
  await replay.apply(LOG);
  assert.equal(replay.revision, 4);
  assert.deepEqual(backend.durable, { index: 12, term: 2 });
  assert.deepEqual(
    replay
      .members()
      .map(({ id, name, peerUrls, isLearner }) => ({ id, name, peerUrls, isLearner })),
    [
      { id: 5n, name: "", peerUrls: ["http://new:5"], isLearner: false },
      { id: 6n, name: "six", peerUrls: ["http://h:6"], isLearner: false },
    ],
  );
});

test("Replay: skips entries that an interrupted replay already applied", async () => {
  const storage = new StableStorage();
  const first = await Replay.open(new MemoryBackend({ storage }), yieldToLoop);
  await first.apply(LOG.slice(0, 4));
  const backend = new MemoryBackend({ storage });
  const second = await Replay.open(backend, yieldToLoop);
  assert.equal(second.revision, 3);
  await second.apply(LOG);
  assert.equal(second.revision, 4);
  assert.equal(second.store.keyCount, 2);
  assert.equal(second.store.get("a", 0) === undefined, false);
});

test("Replay: rejects an entry that cannot be decoded instead of diverging", async () => {
  const replay = await Replay.open(new MemoryBackend(), yieldToLoop);
  const entry = { type: EntryType.NORMAL, term: 1, index: 1, data: Buffer.from("no request") };
  await assert.rejects(replay.apply([entry]), /cannot apply log entry 1/);
});

test("Replay: a long log with compactions → the compacted records do not pile up", async () => {
  const backend = new MemoryBackend();
  const replay = await Replay.open(backend, yieldToLoop);
  const puts = Array.from({ length: 10_000 }, (_, at) => put(at + 1, "a"));
  const compaction = { revision: 10_001, physical: false };
  await replay.apply([...puts, normal(10_001, { kind: "compaction", compaction })]);
  assert.equal(backend.storedRows("key"), 1);
});

test("Replay: its caller skips an entry → an assertion fails before the next one is applied", async () => {
  const replay = await Replay.open(new MemoryBackend(), yieldToLoop);
  await assert.rejects(replay.apply([put(1, "a"), put(3, "b")]), /must not skip an entry/);
  assert.equal(replay.revision, 2);
});
