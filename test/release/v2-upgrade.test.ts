/** Holdfast 0.1.0 skips v2 entries, so none may be written while it runs a member. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { ClusterMember } from "../harness/cluster.ts";
import { fetchJson, v2 } from "../harness/http-api.ts";
import { LoopbackNetwork, type Place } from "../harness/network.ts";
import { poll, temporaryDirectory } from "../harness/process.ts";
import { checkOutRelease, skipWithoutRelease } from "../harness/release.ts";

const skip = skipWithoutRelease("0.1.0");

test("v2: writes are refused while a member runs Holdfast 0.1.0, both before its upgrade and after a downgrade", {
  skip,
}, async (t) => {
  const release = checkOutRelease("0.1.0");
  const network = new LoopbackNetwork();
  const places = { a: await network.place(), b: await network.place() };
  const peerUrl = ({ peerHost, peerPort }: Place) => `http://${peerHost}:${peerPort}`;
  const data = temporaryDirectory("v2-upgrade");
  const memberOf = (name: "a" | "b", root?: string): ClusterMember => {
    const member = new ClusterMember("holdfast", name, places[name], {
      directory: join(data, name),
      initialCluster: `a=${peerUrl(places.a)},b=${peerUrl(places.b)}`,
      state: "new",
      flags: root === undefined ? ["--enable-v2"] : [],
      env: {},
      root,
    });
    t.after(() => member.dispose());
    return member;
  };
  const [current, old, upgraded] = [memberOf("a"), memberOf("b", release), memberOf("b")];
  const write = () => v2(current.clientUrl, "PUT", "/k", { value: "v" });
  const assertRefusedAndEqual = async (): Promise<void> => {
    assert.match((await write()).body.cause, /cannot apply v2 writes; upgrade or remove it/);
    await poll("equal digests", async () => {
      const pages = await Promise.all(
        [current, old].map(({ clientUrl }) => fetchJson(`${clientUrl}/care`)),
      );
      const [ours, theirs] = pages.map(({ body }) => body.digest?.value);
      return ours !== undefined && ours === theirs;
    });
  };

  await Promise.all([current.start(), old.start()]);
  await assertRefusedAndEqual();
  await old.stop();
  await upgraded.start();
  await poll("a write", async () => (await write()).status < 300);
  const read = () => v2(upgraded.clientUrl, "GET", "/k", { quorum: "true" });
  assert.equal((await read()).body.node.value, "v");
  await upgraded.stop();
  await old.start();
  await assertRefusedAndEqual();
  await old.stop();
  await upgraded.start();
  assert.equal((await read()).body.node.value, "v");
});
