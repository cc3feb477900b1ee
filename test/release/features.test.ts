/** Feature negotiation between real processes, with a member down, starting, wiped or older. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { rmSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { METHODS } from "../harness/client.ts";
import { ClusterMember } from "../harness/cluster.ts";
import { v2 } from "../harness/http-api.ts";
import { LoopbackNetwork } from "../harness/network.ts";
import { poll, temporaryDirectory } from "../harness/process.ts";
import { checkOutRelease, skipWithoutRelease } from "../harness/release.ts";

test("feature gating: v2 writes and auth changes depend on the third member's release, even while it is down", {
  skip: skipWithoutRelease("0.1.0"),
}, async (t) => {
  const network = new LoopbackNetwork();
  const places = { a: await network.place(), b: await network.place(), c: await network.place() };
  const initialCluster = Object.entries(places)
    .map(([name, { peerHost, peerPort }]) => `${name}=http://${peerHost}:${peerPort}`)
    .join(",");
  const data = temporaryDirectory("features");
  const memberOf = (name: keyof typeof places, root?: string): ClusterMember => {
    const flags = root === undefined ? ["--enable-v2"] : [];
    const options = { directory: join(data, name), initialCluster, flags, env: {}, root };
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
  const isRefused = async () => /cannot apply v2 writes/.test((await write()).body.cause ?? "");
  /** After its restart, `a` knows the third member's release only from the replicated record. */
  const stopThirdAndRestartFirst = async (third: ClusterMember): Promise<void> => {
    await Promise.all([third.stop(), a.stop()]);
    await a.start();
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
  await c.stop();
  const old = memberOf("c", checkOutRelease("0.1.0"));
  await old.start();
  await poll("the new record", async () => {
    if ([a, b].some(({ server }) => /recorded the members' releases.*=0\.1\.0/.test(server.log)))
      return true;
    // Holdfast 0.1.0 does not record the members' releases, so move leadership away from it.
    const status = await old.status();
    if (status?.leader === status?.header?.memberId)
      await old.client.call(METHODS.moveLeader, { targetId: await a.id() });
    return false;
  });
  await stopThirdAndRestartFirst(old);
  assert.ok(await isRefused(), "a downgraded member that is down would skip the write later");
  assert.match((await addRole()).text, /runs a Holdfast without authentication/);

  await c.start();
  await served("after its upgrade");
  await c.stop();
  rmSync(join(data, "c"), { recursive: true });
  await served("while it is wiped");
  await c.start();
  await served("after it has rejoined");
});
