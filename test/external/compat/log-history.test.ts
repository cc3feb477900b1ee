/**
 * Sends the same requests to real etcd and Holdfast, and compares their WALs. Our codecs must
 * reproduce etcd's bytes, and both logs must hold the same requests, apart from IDs and digests.
 *
 * Bytes are compared with 3.4, whose protobuf encoder we follow. The newest etcd orders fields
 * differently and omits some zeros, so its requests are compared after decoding.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { ByteReader } from "#base";
import { hostDisk } from "#host";
import { readWal } from "#wal";
import {
  ConfChangeType,
  decodeConfChange,
  decodeEntry,
  decodeRaftRequest,
  encodeConfChange,
  encodeEntry,
  type Entry,
  EntryType,
  marshal,
  marshalRaftRequest,
  readEntryDigest,
  ENTRY_DIGEST_BYTES,
} from "#wire";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import {
  etcdBinaries,
  type EtcdSeries,
  DEFAULT_SERIES,
} from "../../support/harness/etcd-binaries.ts";
import { type Kind, type Server, start } from "../../support/harness/process.ts";

const { skip } = etcdBinaries("3.4");
const HEADER_FIELD = 100;
const CLUSTER_VERSION_FIELD = 1300;
const LEASE = 0x7fff_0000_0000_0101n;

function key(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

/** Sends every kind of write, with zero, nonzero and extreme field values. */
async function write(client: TestClient): Promise<void> {
  await client.must(METHODS.put, { key: key("a"), value: key("1") });
  await client.must(METHODS.put, { key: key("empty") });
  await client.must(METHODS.put, { key: key("\xff\x00\x80"), value: Buffer.alloc(300, 0xfe) });
  await client.must(METHODS.put, { key: key("large"), value: Buffer.alloc(70_000, "x") });
  await client.must(METHODS.leaseGrant, { id: LEASE, ttl: 600n });
  await client.must(METHODS.leaseGrant, { id: 1n, ttl: 9_000_000_000n });
  await client.must(METHODS.put, { key: key("leased"), value: key("x"), lease: LEASE });
  await client.must(METHODS.put, { key: key("a"), ignoreValue: true, lease: LEASE, prevKv: true });
  await client.must(METHODS.put, { key: key("a"), value: key("2"), ignoreLease: true });
  await client.must(METHODS.deleteRange, { key: key("empty") });
  await client.must(METHODS.deleteRange, { key: key("b"), rangeEnd: key("c"), prevKv: true });
  await client.must(METHODS.deleteRange, { key: key("x"), rangeEnd: key("\0") });
  await client.must(METHODS.txn, {
    compare: [
      { result: 0, target: 0, key: key("a"), version: 3n },
      { result: 1, target: 1, key: key("a"), createRevision: 0n },
      { result: 2, target: 2, key: key("a"), modRevision: 900n },
      { result: 3, target: 3, key: key("a"), value: key("") },
      { result: 0, target: 4, key: key("a"), lease: LEASE, rangeEnd: key("b") },
    ],
    success: [
      { put: { key: key("t1"), value: key("v") } },
      { deleteRange: { key: key("t2") } },
      { range: { key: key("a"), limit: 5n, sortOrder: 1, sortTarget: 2, keysOnly: true } },
    ],
    failure: [{ range: { key: key("a"), rangeEnd: key("b"), countOnly: true } }],
  });
  await client.must(METHODS.txn, {
    success: [
      {
        txn: {
          compare: [{ result: 2, target: 0, key: key("t1"), version: 7n }],
          success: [{ put: { key: key("deep"), lease: 1n } }],
          failure: [{ deleteRange: { key: key("t1"), prevKv: true } }],
        },
      },
    ],
  });
  await client.must(METHODS.txn, { failure: [{ put: { key: key("never") } }] });
  await client.must(METHODS.compact, { revision: 4n });
  await client.must(METHODS.compact, { revision: 5n, physical: true });
  await client.must(METHODS.leaseRevoke, { id: LEASE });
  await client.must(METHODS.put, { key: key("last"), value: key("0") });
}

interface Log {
  readonly entries: Entry[];
  /** The body of each client request, in hex: all fields except the header. */
  readonly bodies: string[];
}

let etcd: Log;
let holdfast: Log;

async function logOf(kind: Kind, series: EtcdSeries = "3.4"): Promise<Log> {
  const server: Server = await start(kind, { series });
  try {
    const client = new TestClient(server.address);
    await write(client);
    client.close();
    await server.stop();
    const directory = join(server.dataDirectory, "member", "wal");
    const reader = await readWal(hostDisk, directory, { index: 0, term: 0 });
    const entries: Entry[] = [];
    for await (const batch of reader.batches()) entries.push(...batch);
    return { entries, bodies: entries.flatMap((entry) => bodyOf(entry) ?? []) };
  } finally {
    await server.dispose();
  }
}

interface Field {
  readonly field: number;
  readonly bytes: Buffer;
}

/** The top-level fields of an entry's data; undefined unless all are length-delimited. */
function fieldsOf(data: Buffer): Field[] | undefined {
  const fields: Field[] = [];
  const reader = new ByteReader(data);
  while (reader.pos < reader.end) {
    const start = reader.pos;
    const tag = reader.tag();
    if ((tag & 7) !== 2) return undefined;
    reader.bytes();
    fields.push({ field: tag >>> 3, bytes: data.subarray(start, reader.pos) });
  }
  return fields;
}

/** Excludes v2 requests, in which 3.4 stores member names and the cluster version (RA-14). */
function isRequest(entry: Entry): boolean {
  if (entry.type !== EntryType.NORMAL || entry.data.length === 0) return false;
  return fieldsOf(entry.data)?.some(({ field }) => field === HEADER_FIELD) ?? false;
}

function bodyOf(entry: Entry): string | undefined {
  if (!isRequest(entry)) return undefined;
  // A Holdfast leader appends a state digest, which etcd ignores (docs/internals/integrity.md).
  const digestBytes = readEntryDigest(entry.data) === undefined ? 0 : ENTRY_DIGEST_BYTES;
  const fields = fieldsOf(entry.data.subarray(0, entry.data.length - digestBytes)) as Field[];
  const body = fields.filter(({ field }) => field !== HEADER_FIELD);
  if (body.some(({ field }) => field >= CLUSTER_VERSION_FIELD)) return undefined;
  return Buffer.concat(body.map(({ bytes }) => bytes)).toString("hex");
}

before(async () => {
  if (skip !== false) return;
  etcd = await logOf("etcd");
  holdfast = await logOf("holdfast");
});

after(() => {
  etcd = { entries: [], bodies: [] };
  holdfast = etcd;
});

test("etcd's WAL: each entry and its request, decoded and encoded again → equal bytes (WL-03, RA-10)", {
  skip,
}, () => {
  let requests = 0;
  for (const entry of etcd.entries) {
    const bytes = marshal(encodeEntry, entry);
    assert.deepEqual(decodeEntry(bytes), entry);
    if (entry.type === EntryType.CONF_CHANGE) {
      const change = decodeConfChange(entry.data);
      assert.equal(change.type, ConfChangeType.ADD_NODE);
      assert.deepEqual(marshal(encodeConfChange, change), entry.data);
    } else if (isRequest(entry)) {
      const request = decodeRaftRequest(entry.data);
      assert.notEqual(request.operation.kind, "unknown");
      const again = marshalRaftRequest(request);
      assert.equal(again.toString("hex"), entry.data.toString("hex"), request.operation.kind);
      requests += 1;
    }
  }
  assert.ok(requests >= 18, `${requests} requests`);
});

test("etcd 3.4's WAL: v2 requests → decoded as member attributes or the cluster version, else ignored (RA-14)", {
  skip,
}, () => {
  const others = etcd.entries.filter(
    (entry) => entry.type === EntryType.NORMAL && entry.data.length > 0 && !isRequest(entry),
  );
  const found = new Set<string>();
  for (const { data } of others) {
    // The request that /health makes.
    if (data.includes("QGET")) {
      assert.equal(decodeRaftRequest(data).operation.kind, "v2FromEtcd");
      found.add("QGET");
      continue;
    }
    const { operation } = decodeRaftRequest(data);
    if (operation.kind === "clusterVersionSet") assert.match(operation.version, /^3\.[04]\.0$/);
    else if (operation.kind === "memberAttributesSet")
      assert.notEqual(operation.attributes.name, "");
    found.add(operation.kind);
  }
  assert.deepEqual([...found].sort(), ["QGET", "clusterVersionSet", "memberAttributesSet"]);
});

test("Holdfast's WAL: the same request bytes as in etcd's, apart from IDs and digests (WL-03, RA-10)", {
  skip,
}, () => {
  assert.ok(etcd.bodies.length >= 18);
  assert.deepEqual(holdfast.bodies, etcd.bodies);
});

test("the newest etcd's log: decoded → the same requests as in ours (WL-03, RA-10)", {
  skip: skip || etcdBinaries(DEFAULT_SERIES).skip,
}, async () => {
  const operationsOf = ({ entries }: Log): unknown[] =>
    entries
      .filter((entry) => bodyOf(entry) !== undefined)
      .map((entry) => decodeRaftRequest(entry.data).operation);
  const theirs = operationsOf(await logOf("etcd", DEFAULT_SERIES));
  assert.ok(theirs.length >= 18);
  assert.deepEqual(operationsOf(holdfast), theirs);
});

test("both WALs: begin with the bootstrap ConfChange and the leader's empty entry (RA-06, RA-07)", {
  skip,
}, () => {
  for (const { entries } of [etcd, holdfast]) {
    const [first, second] = entries;
    assert.deepEqual([first?.type, first?.term, first?.index], [EntryType.CONF_CHANGE, 1, 1]);
    assert.deepEqual([second?.type, second?.index, second?.data.length], [EntryType.NORMAL, 2, 0]);
    assert.deepEqual(
      entries.map(({ index }) => index),
      entries.map((_, at) => at + 1),
    );
  }
});
