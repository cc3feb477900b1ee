import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "#base";
import { marshal } from "./marshal.ts";
import { MessageType } from "./messages.ts";
import { decodePeerNote, encodePeerNote, type PeerNote } from "./peer-note.ts";
import { decodeRaftMessage, emptyRaftMessage, encodeRaftMessage } from "./raft.ts";

const NOTE: PeerNote = {
  bootEpoch: { epoch: 7, nonce: 0xffff_ffff, base: 3 },
  watermarks: [
    {
      id: 2n ** 64n - 1n,
      epoch: 6,
      nonce: 5,
      base: 0,
      term: 9,
      votedTerm: 8,
      ackTerm: 7,
      match: Number.MAX_SAFE_INTEGER,
      stable: 12,
    },
  ],
  epochs: [{ id: 3n, epoch: 4 }],
};

test("encodePeerNote: the data that detects disk rollbacks round-trips", () => {
  assert.deepEqual(decodePeerNote(encodePeerNote(NOTE)), NOTE);
});

test("encodeRaftMessage: the rollback-detection field (`note`) round-trips with the other fields", () => {
  const note = encodePeerNote(NOTE);
  const message = { ...emptyRaftMessage(), type: MessageType.APP_RESP, index: 5, note };
  assert.deepEqual(decodeRaftMessage(marshal(encodeRaftMessage, message)), message);
});

test("decodeRaftMessage: the reserved field 2004 → skipped", () => {
  const message = { ...emptyRaftMessage(), type: MessageType.APP_RESP, index: 5 };
  const bytes = Buffer.concat([marshal(encodeRaftMessage, message), Buffer.of(0xa0, 0x7d, 1)]);
  assert.deepEqual(decodeRaftMessage(bytes), message);
});

test("decodePeerNote: never throws on truncated or corrupt bytes", () => {
  const prng = new Prng(1);
  for (let round = 0; round < 2_000; round += 1) {
    const bytes = encodePeerNote(NOTE);
    for (let flips = prng.below(3); flips >= 0; flips -= 1) {
      bytes[prng.below(bytes.length)] = prng.below(256);
    }
    const note = decodePeerNote(bytes.subarray(0, prng.below(bytes.length + 1)));
    for (const { match } of note?.watermarks ?? []) assert.ok(Number.isSafeInteger(match));
  }
});
