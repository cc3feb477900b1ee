/** `holdfast disaster restore` takes a whole cluster back, from one host and with one question. */
import assert from "node:assert/strict";
import { chownSync, existsSync, globSync, mkdirSync, writeFileSync } from "node:fs";
import { poll, temporaryDirectory } from "../../support/harness/process.ts";
import { Shell } from "../../support/harness/shell.ts";
import type { Host } from "../fleet/harness.ts";
import { inBothModes } from "./scene.ts";

async function restore({ directory }: Host, flags: string, answer = "yes") {
  // Root takes another way in a directory of the service's user.
  if (process.getuid() === 0) chownSync(directory, 65_534, 65_534);
  const shell = new Shell(temporaryDirectory("shell"), {});
  const command = `echo ${answer} | holdfast disaster restore ${directory} ${flags}`;
  const { code, stdout, stderr } = await shell.run(command, 120_000);
  assert.deepEqual(globSync(`${directory}/restore.draft-*`), []);
  return { code, output: stdout + stderr };
}

inBothModes(
  "disaster restore: a snapshot file, while a client writes → one yes takes every host back",
  ["no agents"],
  async (scene) => {
    const [h1, h2] = scene.hosts;
    const file = await scene.snapshot(h1);
    await scene.put(h1, "/later");
    writeFileSync(`${file}.bad`, "no snapshot");
    for (const [flags, answer, says] of [
      ["", "yes", /has no --backup-location; give .* --from/],
      [`--from ${file}.bad`, "yes", /snapshot/],
      [`--from ${file} --to-revision 2`, "yes", /is a snapshot file, but --to-revision/],
      [
        `--from ${file}`,
        "no",
        /1 key, at revision 2\.\n.* OFF[^]* h3 is at revision 3, with 1 write that the restored/,
      ],
    ]) {
      const { code, output } = await restore(h1, flags, answer);
      assert.notEqual(code, 0, output);
      assert.match(output, says);
    }
    await scene.whole(["/common", "/later"]);

    using client = scene.client(h2, 500);
    const writing = setInterval(() => void Promise.allSettled([client.kv.put("busy", "v")]), 20);
    const { code, output } = await restore(h1, `--from ${file}`).finally(() =>
      clearInterval(writing),
    );
    assert.equal(code, 0, output);
    assert.equal(output.match(/Type "yes"/g).length, 1);
    await scene.whole(["/common"]);
    assert.deepEqual(scene.aside(), ["h2", "h3"]);
    // Without this file, a copy of the directory would be taken for the member.
    for (const { directory } of scene.hosts)
      assert.ok(existsSync(`${directory}/member/address.json`));
  },
);

inBothModes(
  "disaster restore: the configured backups → an earlier revision, and the newest state after all disks are lost",
  [],
  async (scene) => {
    const [h1, h2] = scene.hosts;
    const backups = `${h1.directory}-backups`;
    mkdirSync(backups);
    const restart = async (prepare: () => void): Promise<void> => {
      await scene.kill(...scene.hosts);
      prepare();
      for (const host of scene.hosts)
        scene.startWith(host, [`--backup-location=${backups}`, "--backup-log-period=1s"]);
    };
    const archived = async (): Promise<void> => {
      using client = scene.client(h1);
      const { revision } = (await client.kv.get("/")).header;
      const isArchived = () => globSync(`${backups}/*/*_r${revision}_*`).length > 0;
      await poll("the backup", isArchived, 60_000);
    };
    await restart(() => undefined);
    await archived();
    await scene.put(h1, "/mistake");
    await archived();
    const earlier = await restore(h2, "--to-revision 2");
    assert.equal(earlier.code, 0, earlier.output);
    assert.match(earlier.output, /h1 is at revision 3, with 1 write[^]*backups in .* with 1 write/);
    await scene.whole(["/common"]);

    await scene.put(h1, "/new");
    await archived();
    await restart(() => scene.wipe(...scene.hosts));
    await h1.server.says(/found backups|ready to serve client requests/);
    const newest = await restore(h1, "");
    assert.equal(newest.code, 0, newest.output);
    await scene.whole(["/common", "/new"]);
  },
);
