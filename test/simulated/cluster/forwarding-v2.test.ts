/** The v2 API on a member whose disk hangs. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { fakeLogger } from "#fakes";
import { Code } from "#errors";
import { LocalCall, wholeMessages } from "#grpc";
import { ClientLoad } from "#load";
import { openRpc, type Rpc } from "#rpc";
import { openV2Api } from "#v2http";
import { emptyPutRequest, encodePutRequest, marshal } from "#wire";
import { httpRequest } from "../../support/fakes/http-request.ts";
import { hangDisk } from "./failover-world.ts";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";

const peer = { address: "client:1", isTls: false };

async function setUp(t: TestContext, peersServeV2: boolean) {
  const cluster = await SimulatedCluster.start({ seed: 1, size: 3 });
  t.after(() => cluster.abandon());
  const leader = await cluster.untilLeader();
  await cluster.untilApplied();
  const [follower, other] = cluster.followers();
  const rpcs: Rpc[] = [];
  const open = ({ running: member, process }: ClusterNode) => {
    const host = {
      member,
      clock: process,
      timers: process,
      logger: fakeLogger(),
      trustsCertificates: false,
    };
    const v2 = openV2Api({
      ...host,
      traffic: () => [],
      load: new ClientLoad({ ...host, slowMs: 300 }),
    });
    const serveHttp = peersServeV2 ? v2.handle : undefined;
    const rpc = openRpc({ ...cluster.settings, ...host, serveHttp });
    rpcs.push(rpc);
    return (method: string, keyAndQuery: string) => {
      const target = `/v2/keys${keyAndQuery}`;
      const request = httpRequest({ method, target, path: target.split("?")[0], peer });
      return cluster.settled(v2.handle(request, rpc.forwardHttp));
    };
  };
  const [ask, askLeader] = [follower, leader, other].map(open);
  const wait = async () => {
    const seen: string[] = [];
    const { stream } = await ask("GET", "/k?wait=true");
    stream({
      write: (text) => seen.push(JSON.parse(text).node.value) > 0,
      end: () => seen.push("end"),
    });
    return seen;
  };
  await ask("PUT", "/k?value=old");
  const earlyWait = await wait();
  hangDisk(follower);
  await askLeader("PUT", "/other?value=1");
  await cluster.run(1_500);
  return { cluster, follower, ask, wait, earlyWait, rpc: rpcs[0] };
}

test("forwarding: v2 writes, reads and waits → another member serves them, and no older index follows", async (t) => {
  const { cluster, follower, ask, wait, earlyWait } = await setUp(t, true);
  assert.deepEqual(earlyWait, ["end"], "its client asks again");
  const seen = await wait();
  assert.equal((await ask("PUT", "/k?value=n%C3%BC")).status, 200);
  assert.equal(JSON.parse((await ask("GET", "/k")).body).node.value, "nü");
  assert.equal((await ask("GET", "/none?quorum=true")).status, 404);
  assert.deepEqual(seen, ["nü", "end"]);
  for (const { host } of cluster.nodes) cluster.network.cut(follower.host, host);
  await cluster.run(2_000);
  assert.equal((await ask("GET", "/k")).status, 500);
});

test("forwarding: the other members run without the v2 API → this one answers from its store", async (t) => {
  const { ask } = await setUp(t, false);
  assert.equal(JSON.parse((await ask("GET", "/k")).body).node.value, "old");
});

test("forwarding: a v2 read after a forwarded v3 write, with no peer left → fails in time", async (t) => {
  const { cluster, follower, ask, rpc } = await setUp(t, true);
  const path = "/etcdserverpb.KV/Put";
  const status = Promise.withResolvers<Code>();
  const put = new LocalCall(
    { path, method: rpc.methods.get(path) },
    { peer, metadata: [], deadlineMs: Number.POSITIVE_INFINITY },
    wholeMessages(() => true, status.resolve),
  );
  put.request(marshal(encodePutRequest, { ...emptyPutRequest(), key: "k" }));
  assert.equal(await cluster.settled(status.promise), Code.OK);
  for (const { host } of cluster.nodes) cluster.network.cut(follower.host, host);
  await cluster.run(2_000);
  const startMs = cluster.nowMs;
  assert.equal((await ask("GET", "/k")).status, 500);
  assert.ok(cluster.nowMs - startMs < 8_000);
});
