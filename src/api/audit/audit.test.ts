import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { Code, errors, RATE_QUOTA_EXCEEDED } from "#errors";
import { fakeLogger, httpRequest, ManualTime } from "#fakes";
import { LocalCall, wholeMessages } from "#grpc";
import type { LineSink } from "#io";
import type { AppliedEntry } from "#member";
import type { Change } from "#mvcc";
import { V2Code, V2Failure } from "#v2store";
import {
  emptyPutRequest,
  emptyV2Request,
  encodePutRequest,
  marshal,
  type RaftOperation,
  type RequestOp,
} from "#wire";
import { RpcFixture } from "../../../test/support/fixtures/rpc.ts";
import { Audit } from "./audit.ts";

// oxlint-disable-next-line typescript/no-explicit-any
type Line = Record<string, any>;

const PEER = { address: "10.0.0.7:5000", isTls: false };
const METHODS = new RpcFixture().services.methods;
const [SELF, OTHER] = [0xa0001n, 0xb0002n];

function setUp() {
  const time = new ManualTime();
  const errorsLogged: string[] = [];
  const logger = { info() {}, error: (text: string) => errorsLogged.push(text) };
  const sink = {
    text: "",
    isFull: false,
    pendingBytes: 0,
    writtenBytes: 0,
    rotationError: undefined as Error | undefined,
    error: undefined as Error | undefined,
    write: (lines: string) => !sink.isFull && Boolean((sink.text += lines)),
    close: () => Promise.resolve(0),
  };
  const members = () => [{ id: OTHER, name: "m2" }];
  const auth = {
    userOf: (token: string) => (token === "valid" ? "alice" : undefined),
    store: { isEnabled: true, user: (name: string) => ({ name }) },
  };
  const member = { id: SELF, name: "m1", currentRevision: 9, members, auth };
  const output = { sink: sink as LineSink, logger: fakeLogger(logger) };
  const audit = new Audit(member, { ...output, clock: time, timers: time });
  sink.text = "";
  const take = (): Line[] => {
    const lines = sink.text.split(/[\n\r\v\f\u0085\u2028\u2029]/).slice(0, -1);
    sink.text = "";
    return lines.map((line) => JSON.parse(line) as Line);
  };
  const apply = (operation: RaftOperation, more: Partial<AppliedEntry> = {}, from = SELF): void => {
    const header = { memberPrefix: Number(from & 0xffffn), sequence: 1, username: "root" };
    const request = { header: { ...header, authRevision: 1 }, operation };
    const outcome = { kind: "leaseCheckpoint" } as const;
    audit.changes.applied({ index: 5, request, outcome, changes: undefined, txnPath: [], ...more });
  };
  const observed = (path: string, address: string, request: Buffer, user?: string): LocalCall => {
    const method = { kind: "unary", handle: () => undefined } as const;
    const origin = { peer: { ...PEER, address }, metadata: [], deadlineMs: 0 };
    const ignored = wholeMessages(Boolean, () => undefined);
    const call = new LocalCall({ path, method }, origin, ignored);
    const { policy } = METHODS.get(path) ?? assert.fail(`${path} is not served`);
    audit.observeCall(call, policy.audit, request, () => user);
    return call;
  };
  const deny = (address: string, request: Buffer, user?: string): void => {
    const { code, message } = errors.PermissionDenied;
    observed("/etcdserverpb.KV/Put", address, request, user).fail(code, message);
  };
  return { audit, time, sink, errorsLogged, take, apply, observed, deny };
}

const put = (key: string) => ({ kind: "put", put: { ...emptyPutRequest(), key } }) as const;
const REVOKE = { kind: "leaseRevoke", leaseRevoke: { id: 255n } } as const;

function deleting(keys: readonly string[]): Partial<AppliedEntry> {
  const changes = keys.map((key) => ({ type: "delete", key }) as Change);
  return { changes: { revision: 9, changes } };
}

test("audit: a key of any bytes → one line, from which the bytes come back exactly", async () => {
  const { apply, take } = setUp();
  const text = fc.string({
    unit: fc.constantFrom(...Array.from('a"\\\n\0é\u0085\u2028\ufeff\ufffd😀')),
  });
  const keys = fc.oneof(fc.uint8Array(), text).map((it) => Buffer.from(it));
  const isExact = fc.property(keys, (bytes) => {
    apply(put(bytes.toString("latin1")));
    const lines = take();
    assert.equal(lines.length, 1);
    const { key, keyBase64 } = (lines[0] as Line).keys[0];
    assert.deepEqual(
      key === undefined ? Buffer.from(keyBase64, "base64") : Buffer.from(key),
      bytes,
    );
  });
  await fc.assert(isExact, { seed: 1, numRuns: 300 });
});

test("audit: the proposing member records the address, and the others name that member", () => {
  const { audit, apply, take } = setUp();
  audit.changes.proposed(1, PEER);
  apply(put("a"), {}, OTHER);
  apply(put("a"));
  apply(put("a"), { outcome: errors.LeaseNotFound }, OTHER);
  const who = take().map(({ user, via, address }) => [user, via, address]);
  assert.deepEqual(who, [
    ["root", "m2", undefined],
    ["root", undefined, PEER.address],
  ]);
});

test("audit: values, passwords and tokens → never in a line", () => {
  const { audit, sink, apply, deny, take } = setUp();
  const secret = { ...put("a").put, value: Buffer.from("hush") };
  const outcome = { kind: "v2", outcome: new V2Failure(V2Code.COMPARE_FAILED, "hush") } as const;
  audit.changes.proposed(1, PEER);
  apply({ kind: "v2", request: { ...emptyV2Request("PUT"), value: "hush" } }, { outcome });
  apply({ kind: "put", put: secret });
  const passwords = { password: "hush", hashedPassword: "hush" };
  apply({ kind: "auth", auth: { type: "userChangePassword", name: "alice", ...passwords } });
  apply({ kind: "auth", auth: { type: "authenticate", name: "alice", simpleToken: "hush" } });
  deny(PEER.address, marshal(encodePutRequest, secret));
  assert.doesNotMatch(sink.text, /hush|aHVzaA|Buffer/);
  assert.deepEqual(
    take().map(({ operation, result }) => `${operation} ${result}`),
    ["V2Put failed", "Put ok", "UserChangePassword ok", "Put denied"],
  );
});

test("audit: a denied lock → recorded with the revision, unless an inner call has recorded it", () => {
  const { observed, take } = setUp();
  const lock = () => observed("/v3lockpb.Lock/Lock", PEER.address, Buffer.alloc(0), "alice");
  lock().fail(Code.UNKNOWN, errors.PermissionDenied.message);
  lock().fail(Code.RESOURCE_EXHAUSTED, `${RATE_QUOTA_EXCEEDED}: user "alice"`);
  assert.deepEqual(
    take().map(({ user, operation, revision, result }) => [user, operation, revision, result]),
    [["alice", "Lock", 9, "denied"]],
  );
});

test("audit: HTTP denials → recorded with the user of a valid token, and without the token", async () => {
  const { audit, sink, take } = setUp();
  for (const [path, token, status] of [
    ["/health/load", "valid", 403],
    ["/health/load", "hush", 401],
    ["/v2/keys/directory", "valid", 403],
  ] as const) {
    const handler = audit.observeHttp(() => Promise.resolve({ status, headers: {}, body: "" }));
    const headers = { authorization: `Bearer ${token}` };
    await handler(httpRequest({ path, peer: PEER, headers }));
  }
  assert.doesNotMatch(sink.text, /valid|hush/);
  assert.deepEqual(
    take().map(({ user, path, result }) => [user, path, result]),
    [
      ["alice", "/health/load", "denied"],
      [undefined, "/health/load", "denied"],
    ],
  );
});

test("audit: a transaction → the keys of the branches that ran, also of nested ones", () => {
  const { apply, take } = setUp();
  const txn = (success: RequestOp[], failure: RequestOp[]) => ({
    kind: "txn" as const,
    txn: { compare: [], success, failure },
  });
  const failure = [txn([put("a")], [put("no")]), txn([put("no")], [put("b")])];
  apply(txn([put("no")], failure), { ...deleting([]), txnPath: [false, true, false] });
  const [line] = take();
  assert.deepEqual([line?.branch, line?.keys.map(({ key }: Line) => key)], ["failure", ["a", "b"]]);
});

test("audit: a lease's expiry → never attributed to root", () => {
  const { audit, apply, take } = setUp();
  audit.changes.proposed(1, undefined);
  apply(REVOKE, deleting(["a"]));
  apply(REVOKE, deleting(["a"]), OTHER);
  const keys = [{ op: "delete", key: "a" }];
  assert.deepEqual(
    take().map((line) => [line.operation, line.user, line.lease, line.keys]),
    [
      ["LeaseExpire", undefined, "ff", keys],
      ["LeaseRevoke", undefined, "ff", keys],
    ],
  );
});

test("audit: proposals that are never applied → forgotten, oldest first", () => {
  const { audit, apply, take } = setUp();
  for (let sequence = 1; sequence <= 100_000; sequence += 1) audit.changes.proposed(sequence, PEER);
  apply(put("a"));
  assert.equal(take()[0]?.address, undefined);
});

test("audit: a large deletion → a bounded list, and the number of keys left out", () => {
  const { apply, take } = setUp();
  apply(REVOKE, deleting(Array.from({ length: 1_200 }, (_, at) => `k${at}`)));
  apply(REVOKE, deleting(["a", "b".repeat(200_000)]));
  const unlisted = { puts: 0, deletes: 6_000, open: assert.fail };
  apply(REVOKE, { changes: { revision: 9, changes: [], unlisted } });
  assert.deepEqual(
    take().map(({ keys, deleted, keysOmitted }) => [keys.length, deleted, keysOmitted]),
    [
      [1_000, 1_200, 200],
      [1, 2, 1],
      [0, 6_000, 6_000],
    ],
  );
});

test("audit: a flood of denials → bounded bytes, an exact count, and users still get lines", () => {
  const { time, sink, take, deny } = setUp();
  const request = marshal(encodePutRequest, put("\xff".repeat(100_000)).put);
  for (let port = 0; port < 100; port += 1) deny(`10.0.0.1:${port}`, request);
  assert.ok(sink.text.length < 9 * 1024);
  for (let host = 0; host < 200; host += 1) deny(`10.0.1.${host}:1`, request);
  assert.ok(sink.text.length < 33 * 1024);
  const written = take();
  assert.equal(written[0]?.keys[0].truncated, true);
  deny("10.0.0.1:1", Buffer.from([0xff]), "alice");
  time.advance(60_000);
  deny("10.0.0.1:1", request);
  const [alice, summary, later] = take();
  assert.deepEqual([alice?.user, alice?.malformed], ["alice", true]);
  assert.deepEqual(
    [summary?.operation, summary?.count],
    ["DenialsSuppressed", 300 - written.length],
  );
  assert.equal(Object.keys(summary?.clients).length, 20);
  assert.equal(later?.result, "denied");
});

test("audit: lines that do not fit → counted, reported, and marked where the gap is", async () => {
  const { audit, time, sink, errorsLogged, apply, take } = setUp();
  const lose = (count: number): void => {
    sink.isFull = true;
    for (let at = 0; at < count; at += 1) apply(put("lost"));
  };
  const operations = () => take().map(({ operation, count }) => `${operation} ${count ?? ""}`);
  sink.error = new Error("ENOSPC");
  lose(3);
  time.advance(5_000);
  assert.equal(audit.log.problem, "ENOSPC; 3 lines were lost since the member started");
  assert.equal(errorsLogged.length, 2);
  Object.assign(sink, { isFull: false, error: undefined });
  apply(put("kept"));
  assert.deepEqual(operations(), ["LinesLost 3", "Put "]);
  lose(2);
  sink.isFull = false;
  time.advance(1_000);
  assert.deepEqual(operations(), ["LinesLost 2"]);
  time.advance(3_600_000);
  assert.equal(audit.log.problem, undefined);
  lose(1);
  await audit.log.close();
  assert.equal(errorsLogged.at(-1), "audit lines were lost at shutdown");
});

function failingOf({ log }: Audit): unknown {
  const metric = log.metrics().find(({ name }) => name === "holdfast_audit_failing");
  return metric?.type === "gauge" && [...metric.samples()][0]?.value;
}

test("audit: an output that takes no line → failing; one that is idle or slow is not", () => {
  const { audit, time, sink } = setUp();
  time.advance(60_000);
  sink.pendingBytes = 100;
  for (let step = 0; step < 6; step += 1) {
    time.advance(10_000);
    assert.equal(audit.log.problem, undefined);
    sink.writtenBytes += 1;
  }
  time.advance(30_000);
  assert.match(audit.log.problem ?? "", /has been blocked/);
  assert.equal(failingOf(audit), 1);
  sink.pendingBytes = 0;
  time.advance(1_000);
  assert.deepEqual([audit.log.problem, failingOf(audit)], [undefined, 0]);
  sink.rotationError = new Error("EROFS");
  assert.deepEqual([audit.log.rotationProblem, failingOf(audit)], ["EROFS", 1]);
});
