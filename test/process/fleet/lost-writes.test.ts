/** A fleet recovers from a survivor that was behind, and the manual finds what it lost. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { globSync } from "node:fs";
import { test } from "node:test";
import { connect } from "#client";
import { prove } from "../../support/fixtures/proof.ts";
import { untilOffered } from "../../support/harness/disaster.ts";
import { Operator, quoted } from "../../support/harness/operator.ts";
import { commandsUnder } from "../../support/harness/pages.ts";
import { poll, temporaryDirectory } from "../../support/harness/process.ts";
import { Shell } from "../../support/harness/shell.ts";
import { Fleet, type Host } from "./harness.ts";

const WAIT_MS = 120_000;
const skip = spawnSync("jq", ["--version"]).status !== 0 && "needs jq";
const BINARY = Buffer.from(Array.from({ length: 1_000 }, (_, at) => at % 256));

/** The mark, action and key of each difference. */
function marksIn(stdout: string): string[] {
  return (stdout.match(/^(lost|both|later) +\w+ +\S+/gm) ?? []).map((it) => it.replace(/ +/g, " "));
}

test("utl diff: after a disaster in a fleet → tells lost writes from later ones", {
  skip,
}, async (t) => {
  const fleet = await Fleet.create(t, 3, [
    "--bootstrap-expect=3",
    "--size=3",
    "--election-timeout=2000",
  ]);
  const [survivor, plain, split] = fleet.members as [Host, Host, Host];
  const walOf = (host: Host): string => `--wal-dir=${host.directory}-wal`;
  const start = (host: Host): Host => host.launch({ flags: host === plain ? [] : [walOf(host)] });
  const clientOf = (host: Host) => {
    const client = connect({ endpoints: [host.clientUrl], timeoutMs: 30_000 });
    t.after(() => client.close());
    return client.kv;
  };
  fleet.members.forEach(start);
  await fleet.settled(3);
  const kv = clientOf(survivor);
  for (const name of ["same", "expired", "owner", "dropped", "deleted", "config"]) {
    await kv.put(`/app/${name}`, "first");
  }

  await survivor.kill();
  const old = clientOf(plain);
  // A read is repeated until there is a leader again.
  await old.get("/app/same");
  await old.put("/app/config", BINARY);
  await old.put("/app/created", "old");
  await old.delete("/app/deleted");
  await old.put("/app/dropped", "old");
  await old.put("/app/owner", "old");
  await clientOf(split).get("/app/owner");
  await Promise.all([plain.kill(), split.kill()]);

  start(survivor);
  const shell = new Shell(temporaryDirectory("shell"), { ETCDCTL_ENDPOINTS: survivor.clientUrl });
  let since = "";
  const recover = async (): Promise<boolean> => {
    const { code, stdout } = await shell.run(`holdfast disaster ${survivor.directory} --yes`);
    since = /\(was (\d+)\)/.exec(stdout)?.[1] ?? stdout;
    return code === 0;
  };
  await poll("the agent", async () => (await survivor.status()) !== undefined, WAIT_MS);
  await poll("the recovery", recover, WAIT_MS);
  assert.match(since, /^\d+$/);
  const now = clientOf(survivor);
  await now.get("/app/same");
  await now.put("/app/owner", "new");
  await now.put("/app/report", "new");
  await now.delete("/app/expired");
  await now.delete("/app/dropped");
  [plain, split].forEach(start);
  await prove(new Operator([{ address: survivor.clientUrl }]), "history-fork", {
    says: /h1 \(recovered .*served only by h1.*keeping h1 loses 5 writes, and keeping h2, h3 loses 4 writes/,
    async remedy(text) {
      assert.deepEqual(globSync(`${fleet.directory}/*/member.quarantine-*`), []);
      const loss = /h2 is at revision \d+, with 5 writes that h1 lacks/;
      // What the host reports changes until its agent has stopped the member and read its log.
      await plain.server.says(/holds 5 writes that h1 lacks/);
      await untilOffered(survivor.directory, loss);
      const kept = await shell.run(
        `${quoted(text, "holdfast disaster")} ${survivor.directory} --yes`,
      );
      assert.match(kept.stdout, loss, kept.stderr);
    },
  });
  for (const host of [plain, split]) {
    const isAside = (): boolean => globSync(`${host.directory}/member.quarantine-*`).length > 0;
    await poll(`${host.name} moves its data aside`, isAside, WAIT_MS);
  }
  await fleet.settled(3);

  const lost = ["lost change /app/config", "lost create /app/created", "lost delete /app/deleted"];
  const others = [
    "both create /app/dropped",
    "later delete /app/expired",
    "both change /app/owner",
    "later create /app/report",
  ];
  const estimated = await shell.run(
    `holdfast utl diff ${split.directory}/member.quarantine-* ${walOf(split)}`,
  );
  assert.deepEqual(marksIn(estimated.stdout), [...lost, ...others], estimated.stderr);
  assert.match(estimated.stdout, new RegExp(`up to revision ${since} at least`));
  const kept = `${survivor.directory}/before-disaster-*`;
  const dumped = await shell.run(`holdfast utl dump ${kept} ${walOf(survivor)}`);
  assert.ok(
    dumped.stdout.endsWith(`6 keys at revision ${since}.\n`),
    dumped.stdout + dumped.stderr,
  );
  const both = await shell.run(
    `holdfast utl diff ${split.directory}/member.quarantine-* ${kept} ${walOf(split)} ${walOf(survivor)}`,
  );
  assert.match(both.stdout, /^5 lost, 0 both, 0 later\.$/m, both.stderr);

  const script = commandsUnder("docs/operating/recovery.md", "Find the writes that were lost")
    .replaceAll("/var/lib/holdfast", plain.directory)
    .replaceAll("300450", since);
  const manual = await shell.run(script, WAIT_MS);
  assert.deepEqual(marksIn(manual.stdout), [...lost, ...others], manual.stderr);
  assert.match(manual.stdout, /^3 lost, 2 both, 2 later\.\nOK\n/m);
  assert.deepEqual((await now.get("/app/config")).kvs[0]?.value, BINARY);
});
