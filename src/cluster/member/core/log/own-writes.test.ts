import assert from "node:assert/strict";
import { test } from "node:test";
import { requestOf } from "#datadir";
import { LineageRecorder } from "#lineage";
import { encodeRaftRequest, EntryType, marshal } from "#wire";
import { OwnWrites } from "./own-writes.ts";

function grantAt(index: number, term = 2) {
  const header = { memberPrefix: 1, sequence: index, username: "", authRevision: 0 };
  const operation = { kind: "leaseGrant", leaseGrant: { id: BigInt(index), ttlSeconds: 5 } };
  const data = marshal(encodeRaftRequest, { header, operation });
  return { type: EntryType.NORMAL, index, term, data };
}

function emptyMachine() {
  const lineage = LineageRecorder.open({ applied: { index: 0, term: 0 }, get: () => undefined });
  return { appliedIndex: 0, lineage };
}

/** A member with `count` unapplied writes, of which `committed` are committed. */
function setUp(count: number, committed: number) {
  const log = {
    entries: Array.from({ length: count }, (_, at) => grantAt(at + 1)),
    committed,
    entriesRead: 0,
    lastIndex: () => log.entries.length,
    slice(from: number, to: number) {
      log.entriesRead += to - from;
      return log.entries.slice(from - 1, to - 1);
    },
  };
  const current = { machine: emptyMachine() };
  const applyNext = () => {
    const { machine } = current;
    const entry = log.entries[machine.appliedIndex];
    machine.lineage.record(entry.index, entry.term, requestOf(entry));
    machine.appliedIndex += 1;
  };
  const writes = new OwnWrites({ state: { current }, log, heldWrites: undefined });
  return { log, current, applyNext, writes };
}

test("OwnWrites.recent: many handshakes while a backlog is applied → each committed entry is read once", () => {
  const { log, applyNext, writes } = setUp(500, 500);
  for (let at = 0; at < 500; at += 1) {
    assert.equal(writes.recent().committed.spans.at(-1).writes, 500);
    applyNext();
  }
  assert.equal(log.entriesRead, 500);
});

test("OwnWrites.recent: the log and the store change between calls → the same writes as `all`", () => {
  const { log, current, applyNext, writes } = setUp(10, 4);
  const changes = [
    applyNext,
    () => log.entries.splice(4, 6, grantAt(5, 3), grantAt(6, 3), grantAt(7, 3)),
    () => (log.committed = 6),
    () => Array.from({ length: 5 }, applyNext),
    () => (current.machine = emptyMachine()),
    () => {
      current.machine = emptyMachine();
      log.entries = [1, 2, 3, 4, 5, 6, 7].map((index) => grantAt(index, 4));
    },
    () => writes.countWholeLog(),
  ];
  for (const change of changes) {
    writes.recent();
    change();
    assert.deepEqual(writes.recent(), writes.all(), String(change));
  }
});
