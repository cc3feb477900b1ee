/** Two sides of a cluster could each serve, and only one does. */
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { prove } from "../../support/fixtures/proof.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { keepDataOf } from "../../support/harness/disaster.ts";
import { poll } from "../../support/harness/process.ts";
import type { Host } from "../fleet/harness.ts";
import { inBothModes, type Scene } from "./scene.ts";

/** Leaves the third host stopped, with a cluster of its own that lacks the key /later. */
async function restoreOne(
  scene: Scene,
  members = [scene.hosts[2]],
  flags: string[] = [],
): Promise<void> {
  const [h1, , h3] = scene.hosts;
  const file = await scene.snapshot(h1);
  await scene.put(h1, "/later");
  await h3.kill();
  scene.wipe(h3);
  scene.restore(h3, file, members, flags);
  await scene.ready(h1);
}

inBothModes(
  "restore of one host: its cluster runs → it refuses clients, and joins once that cluster is chosen",
  ["agents"],
  async (scene) => {
    const [h1, , h3] = scene.hosts;
    await restoreOne(scene);
    scene.start(h3);
    await prove(scene.operator(h3), "h3 fenced", {
      says: /restored from a backup, but the old cluster still runs on h1, h2.*`holdfast disaster`/,
      async remedy() {
        await scene.assertRefuses(h3);
        await scene.put(h1, "/later");
        const { stdout } = await ctl(["health", `--endpoints=${h3.clientUrl},${h1.clientUrl}`]);
        assert.match(stdout, /h[12] .*leader[^]*`holdfast disaster`/);
        await keepDataOf(h1.directory);
      },
    });
    await scene.whole(["/common", "/later"]);
  },
);

inBothModes(
  "restore of one host: with an https peer URL in a cluster without TLS → it refuses clients, and joins once its cluster is chosen",
  ["no agents"],
  async (scene) => {
    const [h1, , h3] = scene.hosts;
    const url = h1.peerUrl.replace("http", "https");
    const flags = [`--initial-cluster=default=${url}`, `--initial-advertise-peer-urls=${url}`];
    await restoreOne(scene, [], flags);
    scene.start(h3);
    await h3.server.says(/it was restored from a backup, but/);
    await scene.assertRefuses(h3);
    await keepDataOf(h1.directory);
    await scene.whole(["/common", "/later"]);
  },
);

inBothModes(
  "restore of one host: its cluster stops, and it restarts → it waits until it is chosen, and the others then wait",
  ["no agents"],
  async (scene) => {
    const [h1, h2, h3] = scene.hosts;
    await restoreOne(scene);
    scene.start(h3);
    await h3.server.says(/it was restored from a backup, but/);
    await poll("the wait is stored", () => existsSync(`${h3.directory}/member/waits-for.json`));
    await scene.kill(h1, h2, h3);
    scene.start(h3);
    await h3.server.says(/it waits for h1, h2, which served the clients/);
    await scene.assertRefuses(h3);
    assert.match(await keepDataOf(h3.directory), /does not respond, so its writes are unknown/);
    await scene.put(h3, "/restored");
    scene.start(h1, h2);
    await scene
      .operator(h1, h2)
      .until("the fence", ({ findings }) =>
        findings.some(({ problem }) => problem.endsWith("clients are served only by h3")),
      );
    await scene.assertRefuses(h1);
    await scene.put(h3, "/restored");
    await keepDataOf(h3.directory);
    await scene.whole(["/common", "/restored"]);
  },
);

inBothModes(
  "restore of all hosts: it is repeated one host at a time → each waits for the rest, or joins if it is emptied",
  [],
  async (scene) => {
    const [h1, h2, h3] = scene.hosts;
    const file = await scene.snapshot(h1);
    const restore = async (...hosts: Host[]): Promise<void> => {
      await scene.kill(...hosts);
      scene.wipe(...hosts);
      for (const host of hosts) scene.restore(host, file, [h1, h2, h3]);
      scene.start(...hosts);
    };
    await restore(h1, h2, h3);
    await scene.put(h1, "/unwanted");
    await scene.whole(["/common", "/unwanted"]);
    await restore(h3);
    await h3.server.says(/restored while the cluster on h1, h2 runs.*directories aside/);
    await h3.server.stop();
    scene.wipe(h3);
    scene.start(h3);
    await scene.whole(["/common", "/unwanted"]);
    for (const host of [h1, h2]) {
      await restore(host);
      await host.server.says(/it starts once those members have stopped/);
    }
    await restore(h3);
    await scene.whole(["/common"]);
  },
);

inBothModes(
  "two recoveries: the survivors were recovered apart, and start again → one serves, and either can be chosen",
  [],
  async (scene) => {
    const [h1, h2, h3] = scene.hosts;
    await scene.kill(h1, h2, h3);
    scene.start(h1);
    await h1.server.says("recovered");
    await keepDataOf(h1.directory);
    await h1.kill();
    await scene.recoverStopped(h2);
    scene.start(h1, h2);
    const fenced = await Promise.any(
      [h1, h2].map((host) => host.server.says(/the cluster has split/).then(() => host)),
    );
    await scene.assertRefuses(fenced);
    await scene.put(fenced === h1 ? h2 : h1, "/discarded");
    await keepDataOf(fenced.directory);
    scene.start(h3);
    await scene.whole(["/common"]);
  },
);
