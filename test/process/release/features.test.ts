/** Feature negotiation between real processes, with a member down, starting, wiped or etcd. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { ClusterMember } from "../../support/harness/cluster.ts";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { v2 } from "../../support/harness/http-api.ts";
import { LoopbackNetwork } from "../../support/harness/network.ts";
import { poll, temporaryDirectory } from "../../support/harness/process.ts";

test("feature gating: v2 writes and auth changes go on while the third member is down, starting or wiped", async (t) => {
  const network = new LoopbackNetwork();
  const places = { a: await network.place(), b: await network.place(), c: await network.place() };
  const initialCluster = Object.entries(places)
    .map(([name, { peerHost, peerPort }]) => `${name}=http://${peerHost}:${peerPort}`)
    .join(",");
  const data = temporaryDirectory("features");
  const memberOf = (name: keyof typeof places): ClusterMember => {
    const flags = ["--enable-v2"];
    const options = { directory: join(data, name), initialCluster, flags, env: {} };
    const member = new ClusterMember("holdfast", name, places[name], { ...options, state: "new" });
    t.after(() => member.dispose());
    return member;
  };
  const [a, b, c] = [memberOf("a"), memberOf("b"), memberOf("c")];
  const write = () => v2(a.clientUrl, "PUT", "/k", { value: "v" });
  let roles = 0;
  const addRole = async () => {
    const body = JSON.stringify({ name: `role${(roles += 1)}` });
    const response = await fetch(`${a.clientUrl}/v3/auth/role/add`, { method: "POST", body });
    return { status: response.status, text: await response.text() };
  };
  const served = async (when: string): Promise<void> => {
    await poll(`a v2 write ${when}`, async () => (await write()).status < 300);
    await poll(`a new role ${when}`, async () => (await addRole()).status === 200);
  };

  await Promise.all([a.start(), b.start(), c.start()]);
  await served("in the whole cluster");

  await c.stop();
  const starting = createServer((_request, response) => response.writeHead(503).end());
  starting.listen(places.c.peerPort, places.c.peerHost);
  for (let dials = 0; dials < 12; dials += 1) await once(starting, "request");
  await served("while a member is starting");
  starting.closeAllConnections();
  await once(starting.close(), "close");

  await c.start();
  await served("after its start");
  // After its restart, `a` knows the third member's release only from the replicated record.
  await Promise.all([c.stop(), a.stop()]);
  await a.start();
  await served("while it is down");

  await c.start();
  await served("after its restart");
  await c.stop();
  rmSync(join(data, "c"), { recursive: true });
  await served("while it is wiped");
  await c.start();
  await served("after it has rejoined");
});

test("feature gating: a member runs etcd → v2 writes are refused, even while it is down", {
  skip: etcdBinaries("3.7").skip,
}, async (t) => {
  const network = new LoopbackNetwork();
  const places = { a: await network.place(), b: await network.place(), c: await network.place() };
  const initialCluster = Object.entries(places)
    .map(([name, { peerHost, peerPort }]) => `${name}=http://${peerHost}:${peerPort}`)
    .join(",");
  const data = temporaryDirectory("features");
  const optionsOf = (name: string, flags: string[]) =>
    ({ directory: join(data, name), initialCluster, flags, env: {}, state: "new" }) as const;
  const [a, b] = (["a", "b"] as const).map(
    (name) => new ClusterMember("holdfast", name, places[name], optionsOf(name, ["--enable-v2"])),
  );
  const etcd = new ClusterMember("etcd", "c", places.c, { ...optionsOf("c", []), series: "3.7" });
  t.after(() => Promise.all([a, b, etcd].map((member) => member.dispose())));
  const assertRefused = async (): Promise<void> => {
    const { body } = await v2(a.clientUrl, "PUT", "/k", { value: "v" });
    // While etcd leads, nobody records the releases.
    assert.match(body.cause, /cannot apply v2 writes|has not been reached yet/);
  };
  await Promise.all([a.start(), b.start(), etcd.start()]);
  await assertRefused();
  await Promise.all([etcd.stop(), a.stop()]);
  await a.start();
  await assertRefused();
});
