/** Reproduces defects of docs/known-issues.md. Each test asserts the faulty outcome. */
import assert from "node:assert/strict";
import { keepDataOf } from "../../support/harness/disaster.ts";
import { inModes } from "./scene.ts";

inModes(
  ["no agents"],
  "known defect: two survivors are recovered apart and restarted → both take writes",
  [],
  async (scene) => {
    const [h1, h2, h3] = scene.hosts;
    await scene.kill(h1, h2, h3);
    for (const host of [h1, h2]) {
      scene.start(host);
      await host.server.says("recovered");
      await keepDataOf(host.directory);
      await host.kill();
    }
    scene.start(h1, h2);
    for (const host of [h1, h2]) await scene.put(host, `/${host.name}`);
    for (const host of [h1, h2])
      assert.deepEqual(await scene.keysOn(host), ["/common", `/${host.name}`]);
  },
);

inModes(
  ["no agents"],
  "known defect: a restore is repeated on one member while the others run → it is undone",
  [],
  async (scene) => {
    const [h1, h2, h3] = scene.hosts;
    const file = await scene.snapshot(h1);
    await scene.kill(h1, h2, h3);
    scene.wipe(h1, h2, h3);
    for (const host of scene.hosts) scene.restore(host, file, [h1, h2, h3]);
    scene.start(h1, h2, h3);
    await scene.whole(["/common"]);
    await scene.put(h1, "/unwanted");
    await scene.whole(["/common", "/unwanted"]);
    await h3.server.stop();
    scene.wipe(h3);
    scene.restore(h3, file, [h1, h2, h3]);
    await scene.ready(h1);
    scene.start(h3);
    await scene.whole(["/common", "/unwanted"]);
  },
);
