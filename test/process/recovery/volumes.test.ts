/** A data directory and its WAL are on two volumes, which go missing and come back. */
import assert from "node:assert/strict";
import { renameSync, rmSync } from "node:fs";
import { test } from "node:test";
import { prove } from "../../support/fixtures/proof.ts";
import { keepDataOf } from "../../support/harness/disaster.ts";
import { Fleet } from "../fleet/harness.ts";
import { inBothModes, Scene, walOf } from "./scene.ts";

for (const missing of ["data", "WAL", "data and WAL"]) {
  inBothModes(
    `volumes: a host runs once without its ${missing} → it serves again with them`,
    missing === "data" ? ["no agents"] : [],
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

inBothModes(
  "volumes: the WAL is that of a peer, or from before a restore → the start is refused, and names it",
  ["no agents"],
  async (scene) => {
    const [h1, h2, h3] = scene.hosts;
    const file = await scene.snapshot(h1);
    await scene.kill(h1, h2, h3);
    rmSync(h1.directory, { recursive: true });
    scene.restore(h1, file, [h1, h2, h3], []);
    scene.start(h1);
    scene.startWith(h2, [`--wal-dir=${walOf(h3)}`]);
    for (const { server } of [h1, h2]) assert.equal((await server.exited).code, 1);
    assert.match(h1.server.log, /the WAL in \S+h1-wal does not belong to the store/);
    assert.match(h2.server.log, /the WAL in \S+h3-wal belongs to member/);
    assert.deepEqual(scene.aside(), []);
  },
);

test("volumes: a restored member starts with only its WAL → the error names the mount", async (t) => {
  const scene = new Scene(await Fleet.create(t, 1, []), "no agents");
  const [host] = scene.hosts;
  scene.start(host);
  await scene.put(host, "/key");
  const file = await scene.snapshot(host);
  await host.kill();
  scene.wipe(host);
  scene.restore(host, file);
  rmSync(host.directory, { recursive: true });
  scene.start(host);
  assert.equal((await host.server.exited).code, 1);
  assert.match(
    host.server.log,
    /the store is empty, but the WAL .* check --data-dir and its mount/,
  );
});
