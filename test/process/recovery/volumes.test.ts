/** A data directory and its WAL are on two volumes, which go missing and come back. */
import assert from "node:assert/strict";
import { renameSync, rmSync } from "node:fs";
import { prove } from "../../support/fixtures/proof.ts";
import { keepDataOf } from "../../support/harness/disaster.ts";
import { inBothModes, walOf } from "./scene.ts";

for (const missing of ["data", "data and WAL"]) {
  inBothModes(
    `volumes: a host runs once without its ${missing} → it serves again with them`,
    [],
    async (scene) => {
      const [h1, , h3] = scene.hosts;
      const paths = Object.entries({ data: h3.directory, WAL: walOf(h3) }).flatMap(
        ([name, path]) => (missing.includes(name) ? path : []),
      );
      await h3.server.stop();
      for (const path of paths) renameSync(path, `${path}.volume`);
      scene.start(h3);
      await scene.whole(["/common"]);
      await scene.put(h1, "/meanwhile");
      await h3.server.stop();
      for (const path of paths) {
        rmSync(path, { recursive: true });
        renameSync(`${path}.volume`, path);
      }
      scene.start(h3);
      await scene.whole(["/common", "/meanwhile"]);
    },
  );
}

inBothModes(
  "volumes: a WAL without its data has the only copy of a write → it stays until an operator was shown that",
  ["agents"],
  async (scene) => {
    const [h1, h2, h3] = scene.hosts;
    const rollBack = await scene.image(h1, h2);
    await scene.put(h3, "/only in the WAL");
    await scene.kill(h3, h1, h2);
    rollBack();
    rmSync(h3.directory, { recursive: true });
    // Its first start finds no peer.
    scene.start(h3);
    await h3.server.says(/hosts to bootstrap|this member cannot serve/);
    await h3.server.stop();
    scene.start(h1, h2, h3);
    await prove(scene.operator(h1, h2), "history-fork", {
      says: /h3 \(revision \d+\).*keeping h1, h2 loses 1 write/,
      async remedy() {
        assert.deepEqual(scene.aside(), []);
        assert.match(await keepDataOf(h1.directory), /h3 is at .* 1 write that h1 lacks/);
      },
    });
    await scene.whole(["/common"]);
    assert.deepEqual(scene.aside(), ["h3"]);
  },
);
