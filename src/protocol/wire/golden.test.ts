/**
 * Round trips of log entries that etcd 3.4.23 wrote for a few etcdctl calls. These bytes are a
 * reference that does not depend on the generated codecs.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MalformedError } from "#base";
import { decodeHardState } from "../../../test/support/fixtures/wire-decoders.ts";
import { decodeRaftRequest, encodeRaftRequest, marshalRaftRequest } from "./internal-raft.ts";
import { marshal } from "./marshal.ts";
import type { RaftOperation } from "./operations.ts";
import {
  decodeConfChange,
  decodeEntry,
  encodeConfChange,
  encodeEntry,
  encodeHardState,
} from "./raft.ts";

const bytes = (hex: string): Buffer => Buffer.from(hex, "hex");

/** Each operation's kind, with the data of its log entry. */
const PROPOSALS: readonly (readonly [RaftOperation["kind"], string])[] = [
  ["put", "220a0a03666f6f1203626172a2060a088586f1c0dabfa8f941"],
  ["put", "220c0a03666f6f120362617a2001a2060a088686f1c0dabfa8f941"],
  ["put", "22120a026c6b12026c76188786f1c0dabfa8f941a2060a088986f1c0dabfa8f941"],
  ["leaseGrant", "420d08d804108786f1c0dabfa8f941a2060a088886f1c0dabfa8f941"],
  ["deleteRange", "2a070a03666f6f1801a2060a088a86f1c0dabfa8f941"],
  [
    "txn",
    "32370a0a080110021a026c6b30000a061a026c6b2001120812060a016112016212060a040a026c6b" +
      "12061a040a026c6b1a070a050a03666f6fa2060a088b86f1c0dabfa8f941",
  ],
  ["compaction", "3a020803a2060a088c86f1c0dabfa8f941"],
  ["leaseRevoke", "4a0a088786f1c0dabfa8f941a2060a088d86f1c0dabfa8f941"],
  ["alarm", "5200a2060a088e86f1c0dabfa8f941"],
];

test("decodeRaftRequest: etcd's proposals round-trip byte for byte (16.1)", () => {
  for (const [kind, hex] of PROPOSALS) {
    const request = decodeRaftRequest(bytes(hex));
    assert.equal(request.operation.kind, kind);
    assert.equal(request.header.memberPrefix, 0x41f2);
    assert.equal(marshalRaftRequest(request).toString("hex"), hex);
  }
});

test("decodeRaftRequest: decodes etcd's txn and keeps a comparison with the value 0 (TX-01, TX-05)", () => {
  const { operation } = decodeRaftRequest(bytes(PROPOSALS[5]?.[1] ?? ""));
  assert.ok(operation.kind === "txn");
  assert.deepEqual(operation.txn.compare[0], {
    result: 1,
    target: 2,
    key: "lk",
    rangeEnd: "",
    operand: { kind: "modRevision", value: 0 },
  });
  assert.deepEqual(
    operation.txn.success.map((op) => op.kind),
    ["put", "range", "deleteRange"],
  );
});

test("encodeEntry, encodeHardState: write zero fields, as etcd does (RA-09, RA-10)", () => {
  for (const hex of ["080010021802", `0800100218052219${PROPOSALS[0]?.[1]}`]) {
    assert.equal(marshal(encodeEntry, decodeEntry(bytes(hex))).toString("hex"), hex);
  }
  for (const hex of ["080110001801", "080210f283d1e888e095d2f4011805"]) {
    assert.equal(marshal(encodeHardState, decodeHardState(bytes(hex))).toString("hex"), hex);
  }
  assert.deepEqual(decodeHardState(bytes("080110001801")), { term: 1, vote: 0n, commit: 1 });
  assert.deepEqual(decodeHardState(bytes("")), { term: 0, vote: 0n, commit: 0 });
});

test("decodeConfChange: etcd's bootstrap change round-trips byte for byte (RA-10)", () => {
  const context =
    '{"id":17628310501313495538,"peerURLs":["http://127.0.0.1:24801"],"name":"default"}';
  const hex = "0800100018f283d1e888e095d2f4012252" + Buffer.from(context).toString("hex");
  const change = decodeConfChange(bytes(hex));
  assert.equal(change.nodeId, 17628310501313495538n);
  assert.equal(change.context.toString(), context);
  assert.equal(marshal(encodeConfChange, change).toString("hex"), hex);
});

test("decodeRaftRequest: a request ID in field 1, as before etcd 3.0, overrides the header's ID", () => {
  const { header } = decodeRaftRequest(bytes("088586f1c0dabfa8f9415200a2060a088e86f1c0dabfa8f941"));
  assert.equal(header.memberPrefix, 0x41f2);
  assert.equal(header.sequence % 256, 0x05);
});

test("decodeRaftRequest: an operation of a later version decodes as unknown, with its field (16.1)", () => {
  const unknown = decodeRaftRequest(bytes("a2060208013a0208037a0161"));
  assert.equal(unknown.operation.kind, "compaction");
  const request = {
    header: { memberPrefix: 1, sequence: 2, username: "", authRevision: 0 },
    operation: { kind: "unknown", tag: 1303 },
  } as const;
  const written = marshal(encodeRaftRequest, request);
  assert.deepEqual(decodeRaftRequest(written), request);
  assert.deepEqual(decodeRaftRequest(bytes("")).operation, { kind: "unknown", tag: 0 });
});

test("decodeRaftRequest: etcd 3.4's v2 write of the cluster version is a clusterVersionSet", () => {
  const request = bytes(
    "088186f1c0dabfa8f94112035055541a0a2f302f76657273696f6e2205332e342e30280032003800",
  );
  const { operation } = decodeRaftRequest(request);
  assert.deepEqual(operation, { kind: "clusterVersionSet", version: "3.4.0" });
});

test("decodeRaftRequest: etcd 3.4's /health entry is a v2 read, not an empty put (RA-14)", () => {
  const question =
    "08859c81f2e4bfe8d1141204514745541a0022002800320038004800500058006000680070007800800100";
  assert.deepEqual(decodeRaftRequest(bytes(question)).operation, {
    kind: "v2FromEtcd",
    isWrite: false,
  });
  // Every operation field must be a message.
  for (const flat of ["2000", "2800", "a05100", "a2060028012a00"]) {
    assert.throws(() => decodeRaftRequest(bytes(flat)), MalformedError, flat);
  }
});
