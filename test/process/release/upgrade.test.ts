/**
 * A rolling upgrade from the previous release under writes, and the way back. The first member
 * turns value compression on as it is upgraded, while the others are still old.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "#client";
import { ClusterMember } from "../../support/harness/cluster.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { fetchJson, v2 } from "../../support/harness/http-api.ts";
import { IS_LONG } from "../../support/harness/long-suite.ts";
import { LoopbackNetwork } from "../../support/harness/network.ts";
import { poll, temporaryDirectory } from "../../support/harness/process.ts";
import { checkOutRelease, PREVIOUS, skipWithoutRelease } from "../../support/harness/release.ts";

const NAMES = ["a", "b", "c"] as const;
const VALUE = "compressible ".repeat(20);

const skip = skipWithoutRelease(PREVIOUS);

test(`upgrade from ${PREVIOUS}, and back: no write is lost, and no member diverges`, {
  skip,
}, async (t) => {
  const network = new LoopbackNetwork();
  const places = { a: await network.place(), b: await network.place(), c: await network.place() };
  const initialCluster = NAMES.map(
    (name) => `${name}=http://${places[name].peerHost}:${places[name].peerPort}`,
  ).join(",");
  const data = temporaryDirectory("upgrade");
  const membersOf = (root?: string): ClusterMember[] =>
    NAMES.map((name) => {
      const flags = ["--enable-v2", "--bcrypt-cost=4"];
      if (root === undefined && name === "a") flags.push("--value-compression");
      const options = { directory: join(data, name), initialCluster, flags, env: {}, root };
      const member = new ClusterMember("holdfast", name, places[name], {
        ...options,
        state: "new",
      });
      t.after(() => member.dispose());
      return member;
    });
  const [old, current] = [checkOutRelease(PREVIOUS), undefined].map(membersOf);
  await Promise.all(old.map((member) => member.start()));
  const endpoints = old.map(({ clientUrl }) => clientUrl);
  const [url = ""] = endpoints;
  await poll("a v2 write", async () => (await v2(url, "PUT", "/k", { value: "v" })).status < 300);
  for (const words of ["user add root:pw", "user grant-role root root", "auth enable"]) {
    const { code, stderr } = await ctl([`--endpoints=${url}`, ...words.split(" ")]);
    assert.equal(code, 0, stderr);
  }

  const user = { name: "root", password: "pw" };
  using client = connect({ endpoints, timeoutMs: 60_000, user });
  const { id: lease } = await client.lease.grant(3_600);
  const acknowledged = new Set<string>();
  let isWriting = true;
  const writer = (async () => {
    for (let count = 0; isWriting; count += 1) {
      // A write fails, with an unknown outcome, when its member stops.
      const [outcome] = await Promise.allSettled([client.kv.put(`k/${count}`, VALUE, { lease })]);
      if (outcome.status === "fulfilled") acknowledged.add(`k/${count}`);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }
  })();
  t.after(() => (isWriting = false));
  const replace = async (at: number, from: ClusterMember[], to: ClusterMember[]) => {
    await from[at]?.stop();
    await to[at]?.start(120_000);
    const wanted = acknowledged.size + 50;
    await poll("writes go on", () => acknowledged.size >= wanted, 120_000);
  };
  for (const at of NAMES.keys()) await replace(at, old, current);
  // The previous release runs from its sources, so each of its starts takes seconds.
  for (const at of IS_LONG ? NAMES.keys() : [0]) await replace(at, current, old);
  await replace(IS_LONG ? 2 : 0, old, current);
  isWriting = false;
  await writer;

  for (const endpoint of endpoints) {
    const { kvs } = await client.kv.get("k/", { prefix: true, endpoint });
    const intact = kvs.filter((kv) => kv.lease === lease && String(kv.value) === VALUE);
    const stored = new Set(intact.map(({ key }) => String(key)));
    assert.deepEqual([...acknowledged.difference(stored)], []);
  }
  for (const { server } of [...old, ...current])
    assert.doesNotMatch(server.log, /quarantin|CORRUPT|TIME_TRAVEL/);
  const headers = { authorization: `Basic ${btoa("root:pw")}` };
  assert.equal((await fetchJson(`${url}/v2/keys/k`, { headers })).body.node.value, "v");
  using stranger = connect({ endpoints });
  await assert.rejects(stranger.kv.get("k/0"), /user name is empty/);
});
