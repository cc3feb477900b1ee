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
