/** Repairs that need no operator, and the other ways into the decisions of the command. */
import assert from "node:assert/strict";
import { keepDataOf, untilOffered } from "../../support/harness/disaster.ts";
import { inBothModes } from "./scene.ts";

inBothModes(
  "repair: one host is rolled back, and then loses its disks → it rejoins each time",
  [],
  async (scene) => {
    const [h1, , h3] = scene.hosts;
    const rollBack = await scene.image(h3);
    await scene.put(h3, "/later");
    await h3.kill();
    rollBack();
    scene.start(h3);
    await scene.whole(["/common", "/later"]);
    assert.deepEqual(scene.aside(), ["h3"]);
    await h3.kill();
    scene.wipe(h3);
    await scene.put(h1, "/meanwhile");
    scene.start(h3);
    await scene.whole(["/common", "/later", "/meanwhile"]);
  },
);

inBothModes(
  "disaster: on a stopped survivor, and the lost hosts return with a further write → they wait for the command",
  [],
  async (scene) => {
    const [h1, h2, h3] = scene.hosts;
    await h1.kill();
    await scene.put(h2, "/majority");
    await scene.kill(h2, h3);
    await scene.recoverStopped(h1);
    scene.start(h1);
    // A recovery that has only just started, and has no write, would give way to the original.
    await scene.put(h1, "/recovered");
    scene.start(h2, h3);
    // An agent stops its member and reads its log. Without agents, the members elect a leader and
    // apply the write. Until then, what the two hosts report still changes.
    const waits = scene.mode === "agents" ? /holds 1 write that h1 lacks/ : /keeps its data/;
    for (const { server } of [h2, h3]) await server.says(waits);
    const loss = /( +h[23] is at revision 3, with 1 write that h1 lacks\.\n){2}/;
    await untilOffered(h1.directory, loss);
    assert.deepEqual(scene.aside(), []);
    assert.match(await keepDataOf(h1.directory), loss);
    await scene.whole(["/common", "/recovered"]);
  },
);
