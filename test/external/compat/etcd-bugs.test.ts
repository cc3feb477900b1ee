/**
 * The bugs of etcd that docs/compatibility.md lists for keys and transactions. Each check must pass
 * on Holdfast and fail on etcd. When etcd fixes one, remove its row from that page.
 */
import assert, { AssertionError } from "node:assert/strict";
import { test } from "node:test";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { COMPARED_SERIES, etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { freePort } from "../../support/harness/ports.ts";
import { http, type Kind, type Server, start } from "../../support/harness/process.ts";

const skip = etcdBinaries().skip || (COMPARED_SERIES !== "3.7" && "the page describes etcd 3.7");

const bytes = (text: string): Buffer => Buffer.from(text, "latin1");
const key = bytes("k");
const value = bytes("precious");
const clearAll = { deleteRange: { key, rangeEnd: bytes("\0") } };

type Check = (client: TestClient, server: Server) => Promise<void>;

async function run(kind: Kind, check: Check): Promise<void> {
  const server = await start(kind);
  const client = new TestClient(server.address);
  try {
    await check(client, server);
  } finally {
    client.close();
    await server.dispose();
  }
}

function bug(name: string, check: Check): void {
  test(`etcd's bugs: ${name}`, { skip }, async () => {
    await run("holdfast", check);
    await assert.rejects(run("etcd", check), AssertionError);
  });
}

async function refusalOf(client: TestClient, txn: object): Promise<string> {
  const answer = await client.call(METHODS.txn, txn);
  return answer.ok ? "accepted" : answer.refusal.message;
}

bug("a transaction only compares, on a member without a quorum → no answer", async (client) => {
  await client.must(METHODS.put, { key, value });
  // A second voter that never starts takes the quorum away.
  const port = await freePort();
  await client.must(METHODS.memberAdd, { peerUrls: [`http://127.0.0.1:${port}`] });
  const compare = [{ key, target: 3, value }];
  assert.equal((await client.call(METHODS.txn, { compare }, { deadlineMs: 500 })).ok, false);
});

bug(
  "a sort target with a limit and no order → the first keys of the whole sort",
  async (client) => {
    for (const name of ["d", "c", "b", "a"]) await client.must(METHODS.put, { key: bytes(name) });
    const oldest = { key: bytes("a"), rangeEnd: bytes("z"), sortTarget: 3, limit: 1n };
    assert.equal(String((await client.must(METHODS.range, oldest)).kvs[0]?.key), "d");
  },
);

bug("an open-ended delete, then a put that keeps the value → refused", async (client) => {
  await client.must(METHODS.put, { key, value });
  const success = [clearAll, { put: { key, ignoreValue: true } }];
  assert.match(await refusalOf(client, { success }), /duplicate key/);
});

bug("an open-ended delete and a put, then a compaction there → both are kept", async (client) => {
  await client.must(METHODS.put, { key });
  const { header } = await client.must(METHODS.txn, {
    success: [clearAll, { put: { key, value } }],
  });
  await client.must(METHODS.compact, { revision: header!.revision, physical: true });
  const stream = client.watch();
  stream.send({ create: { key, startRevision: header!.revision } });
  await stream.until((all) => all.some(({ events }) => events.length > 0));
  const events = stream.received.flatMap((response) => response.events);
  assert.deepEqual(
    events.map(({ type, kv }) => [type, String(kv?.value)]),
    [
      [1, ""],
      [0, "precious"],
    ],
  );
});

bug("nested transactions put and then delete one key → refused", async (client) => {
  const success = [{ put: { key } }, { deleteRange: { key } }].map((op) => ({
    txn: { success: [op] },
  }));
  assert.match(await refusalOf(client, { success }), /duplicate key/);
});

bug("a comparison with an unknown operator → refused", async (client) => {
  const txn = { compare: [{ key, result: 9, version: 5n }], success: [{ put: { key } }] };
  assert.match(await refusalOf(client, txn), /invalid comparison/);
});

bug("a misspelled `compare` in JSON → nothing is written", async (client, server) => {
  const body = JSON.stringify({
    compares: [{ key: "aw==", target: "VERSION", version: 5 }],
    success: [{ request_put: { key: "aw==" } }],
  });
  const answer = await http(`http://${server.address}/v3/kv/txn`, "POST", body);
  assert.equal((await client.must(METHODS.range, { key })).count, 0n);
  assert.equal(answer.status, 400);
});

bug("revision -1 in a transaction, after a compaction → the current state", async (client) => {
  const { header } = await client.must(METHODS.put, { key });
  await client.must(METHODS.compact, { revision: header!.revision });
  const success = [{ range: { key, revision: -1n } }, { put: { key } }];
  assert.equal(await refusalOf(client, { success }), "accepted");
});
