/** A member and a copy of its data directory back up to one location. */
import assert from "node:assert/strict";
import { readdirSync, renameSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "#client";
import { runUtl } from "#utl";
import { prove } from "../../support/fixtures/proof.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { Operator } from "../../support/harness/operator.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  http,
  poll,
  type Server,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { copyData } from "../../support/harness/sparse-files.ts";
import { skipMinute, TIME_JUMP_ENV } from "../../support/harness/time-jump.ts";

const ASKS = /forked timelines.*incarnation \w+\.1: .*incarnation \w+\.2: .*--incarnation/s;

async function utl(...args: string[]) {
  let output = "";
  const collect = (text: string): void => void (output += text);
  return { code: await runUtl(args, { stdout: collect, stderr: collect }), output };
}

test("backups: a clone writes to the member's location → health reports it, and every restore asks until its files are moved away", async (t) => {
  const root = temporaryDirectory("backup-clone");
  const location = join(root, "backups");
  const from = `--from=${location}`;
  // The clone keeps the original's address, so that only its log can reveal it.
  const ports = { client: await freePort(), peer: await freePort() };
  const serve = async (name: string, flags: string[], isReadyAwaited = true): Promise<Server> => {
    const dataDirectory = join(root, name);
    const server = await start("holdfast", {
      dataDirectory,
      ...(name !== "unattended" && { ports }),
      flags,
      isReadyAwaited,
      env: TIME_JUMP_ENV,
    });
    t.after(() => server.dispose());
    return server;
  };
  const backedUp = (name: string) =>
    serve(name, [`--backup-location=${location}`, "--backup-log-period=100ms"]);
  const put = async (server: Server, value: string): Promise<void> => {
    using client = connect({ endpoints: [server.address] });
    await client.kv.put("owner", value);
  };

  const first = await backedUp("real");
  await first.says("created and verified a backup");
  await put(first, "shared");
  await first.stop();
  copyData(join(root, "real"), join(root, "clone"));
  const clone = await backedUp("clone");
  await clone.says("scheduled backups started");
  for (const value of ["clone", "clone again"]) await put(clone, value);
  await clone.stop();
  const real = await backedUp("real");
  await real.says("created and verified a backup");
  await put(real, "real");
  const [shared = "", own = ""] = readdirSync(location).sort();
  await poll("the write is archived", () =>
    readdirSync(join(location, own)).some((name) => name.includes("_log_r3_")),
  );
  const incarnation = shared.split("-")[0];
  assert.match((await http(`${real.url}/metrics`)).body, /^holdfast_backup_failing 1$/m);

  const restore = ["snapshot", "restore", "--data-dir", join(root, "restored")];
  for (const command of [restore, ["backup", "verify"]]) {
    const { code, output } = await utl(...command, from);
    assert.equal(code, 1);
    assert.match(output, ASKS);
  }
  assert.match((await utl("backup", "list", from)).output, /\.1 .*\.2 .*needs --incarnation/s);
  const unattended = await serve("unattended", [`--initial-restore-from=${location}`], false);
  assert.equal((await unattended.exited).code, 1);
  assert.match(unattended.log, ASKS);

  using client = connect({ endpoints: [real.address] });
  await client.kv.compact((await client.kv.delete("owner")).header.revision);
  const undo = [`--endpoints=${real.address}`, "undo", "owner", "--yes", "--to-revision=3", from];
  assert.match((await ctl(undo)).stderr, ASKS);
  const undone = await ctl([...undo, `--incarnation=${incarnation}.2`]);
  assert.equal(undone.code, 0, undone.stderr);
  assert.equal((await client.kv.get("owner")).kvs[0]?.value.toString(), "real");

  await prove(new Operator([real]), "backup-diverged", {
    says: new RegExp(`move ${location}/${incarnation}-\\* out`),
    remedy: () => {
      renameSync(join(location, shared), join(root, "aside"));
      skipMinute(real);
    },
  });
  await real.stop();
  assert.match((await utl("backup", "verify", from)).output, /^Restored revision 5 /);
  const restarted = await backedUp("real");
  await restarted.says("scheduled backups started");
  assert.doesNotMatch(await new Operator([restarted]).ctl("health -w json"), /backup-diverged/);
  assert.deepEqual(readdirSync(location), [own]);
});

test("backups: a member starts empty beside its backups → health reports it, and after the advised restore nothing asks again", async (t) => {
  const root = temporaryDirectory("backup-empty");
  const location = join(root, "backups");
  const serve = async (name: string): Promise<Server> => {
    const flags = [`--backup-location=${location}`, "--backup-log-period=100ms"];
    const server = await start("holdfast", { dataDirectory: join(root, name), flags });
    t.after(() => server.dispose());
    await server.says("created and verified a backup");
    using client = connect({ endpoints: [server.address] });
    const { revision } = (await client.kv.put(name, "v")).header;
    const own = /created and verified a backup.*?\/backups\/([^/]+)\//.exec(server.log)?.[1] ?? "";
    await poll("the write is archived", () =>
      readdirSync(join(location, own)).some((file) => file.includes(`_r${revision}_`)),
    );
    return server;
  };
  await (await serve("first")).stop();
  const [old] = readdirSync(location).map((name) => name.split("-")[0]);
  const empty = await serve("empty");
  await new Operator([empty]).until("the empty start is reported", ({ findings }) =>
    findings.some(({ problem }) => problem.includes(`without the data in ${location}/${old}-*`)),
  );
  await empty.stop();

  const from = `--from=${location}`;
  const target = `--data-dir=${join(root, "restored")}`;
  const chosen = await utl("snapshot", "restore", from, `--incarnation=${old}`, target);
  assert.equal(chosen.code, 0, chosen.output);
  const restored = await serve("restored");
  assert.match((await http(`${restored.url}/metrics`)).body, /^holdfast_backup_failing 0$/m);
  assert.match((await utl("backup", "verify", from)).output, /^Restored revision .* Keys: 2,/);
});
