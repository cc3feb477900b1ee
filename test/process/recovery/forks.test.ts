/** A cluster has lost its quorum or has two timelines, and one command on either side ends that. */
import assert from "node:assert/strict";
import { cpSync, existsSync, rmSync } from "node:fs";
import { test } from "node:test";
import { pathsOf } from "#datadir";
import { prove } from "../../support/fixtures/proof.ts";
import { keepDataOf } from "../../support/harness/disaster.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { inBothModes, walOf } from "./scene.ts";

inBothModes(
  "lost quorum: one host returns with its disk, and one runs empty → both follow the recovered one",
  [],
  async (scene) => {
    const [h1, h2, h3] = scene.hosts;
    await scene.kill(h2, h3);
    scene.wipe(h3);
    scene.start(h3);
    await h3.server.says(/has lost its data and cannot rejoin|to have a leader|leads cluster/);
    assert.match(
      await keepDataOf(h1.directory),
      /2 of 3 voters are lost[^]*h2 does not respond at \S+ \(.*ECONNREFUSED/,
    );
    scene.start(h2);
    await scene.whole(["/common"]);
  },
);

inBothModes(
  "fork: the lost hosts return with more writes, and are chosen while the recovered one takes writes → one command",
  ["no agents"],
  async (scene, t) => {
    const [h1, h2, h3] = scene.hosts;
    await h1.kill();
    await scene.put(h2, "/majority");
    await scene.keysOn(h3);
    await scene.kill(h2, h3);
    scene.start(h1);
    await h1.server.says("recovered");
    await keepDataOf(h1.directory);
    await scene.put(h1, "/recovered");
    using client = scene.client(h1, 1_000);
    const writer = setInterval(() => void Promise.allSettled([client.kv.put("busy", "v")]), 50);
    t.after(() => clearInterval(writer));

    scene.start(h2, h3);
    await prove(scene.operator(h1), "history-fork", {
      says: /h2, h3 \(revision 3\); clients are served only by h1.*keeping h1 loses 1 write.*`holdfast disaster`/,
      async remedy() {
        assert.deepEqual(scene.aside(), []);
        await scene.assertRefuses(h2);
        const text = await keepDataOf(h2.directory);
        assert.match(
          text,
          /h1, a leader that serves clients, is at revision 1\d{9}, with \d+ writes/,
        );
        assert.match(text, /accepted more writes before it stopped/);
        assert.match(text, /revision +2\d{9} /);
      },
    });
    await scene.whole(["/common", "/majority"]);
    assert.deepEqual(scene.aside(), ["h1", "h3"]);
  },
);

inBothModes(
  "fork: a rolled-back majority has taken writes → it serves on, and can be chosen on a follower",
  [],
  async (scene) => {
    const [intact, ...others] = scene.hosts;
    const rollBack = await scene.image(...others);
    await scene.put(intact, "/intact voter");
    await scene.kill(...others);
    await intact.server.stop();
    rollBack();
    scene.start(...others);
    await scene.put(others[0], "/majority");
    scene.start(intact);
    await prove(scene.operator(...others), "history-fork", {
      says: /h1 \(revision 3\).*keeping h2, h3 loses 1 write/,
      async remedy() {
        await scene.put(others[1], "/majority");
        assert.deepEqual(scene.aside(), []);
        const { body } = await others[0].page("/metrics");
        const follower = others[Number(/^etcd_server_is_leader 1$/m.test(body))];
        const text = await keepDataOf(follower.directory);
        assert.doesNotMatch(text, /--since/);
      },
    });
    await scene.whole(["/common", "/majority"]);
    assert.deepEqual(scene.aside(), ["h1"]);
  },
);

inBothModes(
  "two incarnations: a wiped majority has created a cluster → the new cluster can be chosen",
  [],
  async (scene) => {
    const [h1, h2, h3] = scene.hosts;
    await scene.kill(h1, h2, h3);
    scene.wipe(h2, h3);
    const flags = ["--bootstrap-expect=2", `--join=${h2.peerUrl},${h3.peerUrl}`];
    for (const host of [h2, h3]) scene.startWith(host, scene.mode === "agents" ? flags : []);
    // Without agents, the first election needs h1 too.
    if (scene.mode !== "agents") await scene.bootWithoutVolumes(h1);
    await scene.put(h2, "/new");
    await scene.keysOn(h3);
    scene.start(h1);
    await h1.server.says(/(different incarnations|another cluster).*`holdfast disaster`/);
    await keepDataOf(h2.directory);
    await scene.whole(["/new"]);
  },
);

test("a leftover --force-new-cluster: the member restarts in its process → the flag stays used", async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 1 });
  t.after(() => cluster.dispose());
  const [first] = cluster.members;
  await first.restart(["--force-new-cluster"]);
  await (await cluster.add()).kill();
  await first.server.says(/this member cannot serve/);
  await keepDataOf(first.dataDirectory);
  assert.ok(existsSync(pathsOf(first.dataDirectory).forced));
});

inBothModes(
  "lost quorum: the survivor's data runs at another address → it is recovered as a copy",
  [],
  async (scene) => {
    const [h1, h2, h3] = scene.hosts;
    await scene.kill(h1, h2, h3);
    scene.wipe(h2);
    cpSync(h1.directory, h2.directory, { recursive: true, filter: (path) => !/sock$/.test(path) });
    cpSync(walOf(h1), walOf(h2), { recursive: true });
    scene.start(h2);
    if (scene.mode !== "agents") {
      await h2.server.says(/this may be a copy.*delete \S+address\.json/);
      await h2.kill();
      rmSync(pathsOf(h2.directory).address);
      scene.start(h2);
    }
    await h2.server.says("recovered");
    assert.match(await keepDataOf(h2.directory), /it may be a copy/);
    await h2.kill();
    // An outdated flag does not make a copy. An agent would move to that address.
    const outdated = `--initial-advertise-peer-urls=${h2.peerUrl}`;
    scene.startWith(h1, scene.mode === "agents" ? [] : [outdated]);
    await h1.server.says("recovered");
    assert.match(await keepDataOf(h1.directory), /they stop and join it/);
  },
);
