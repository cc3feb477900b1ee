import assert from "node:assert/strict";
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "#client";
import { followSecret } from "#host/pki";
import { pki } from "../../support/fixtures/pki.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { poll } from "../../support/harness/process.ts";
import { Fleet, type Host, Load } from "./harness.ts";

/** How long the load runs after each host has got a new file. Hosts check it every second. */
const BETWEEN_COPIES_MS = 1_500;

test("pki rotate: a fleet with a standby and authentication, under load → no write fails", {
  skip: SKIP_UNLESS_LONG,
}, async (t) => {
  const fleet = await Fleet.create(t, 4, [
    "--bootstrap-expect=3",
    "--size=3",
    "--election-timeout=2000",
  ]);
  fleet.peerScheme = "https";
  const path = join(fleet.directory, "secret");
  const pathOf = ({ name }: Host): string => `${path}.${name}`;
  const urlOf = ({ clientUrl: url }: Host): string => url.replace("http:", "https:");
  const start = (host: Host): Host =>
    host.launch({
      flags: [
        `--cluster-secret-file=${pathOf(host)}`,
        `--listen-client-urls=${urlOf(host)}`,
        `--advertise-client-urls=${urlOf(host)}`,
      ],
    });
  await pki(["init", path]);
  for (const host of fleet.members) copyFileSync(path, pathOf(host));
  fleet.members.forEach(start);
  const { hosts } = await fleet.settled(3, 1);
  const standby = fleet.host(hosts.find(({ role }) => role === "standby")?.name);
  const env = { ETCDCTL_CLUSTER_SECRET_FILE: path };
  const endpoints = fleet.members.map(urlOf);
  const run = async (line: string): Promise<string> => {
    const { code, stdout, stderr } = await ctl(
      [`--endpoints=${endpoints.join()}`, ...line.split(" ")],
      { env },
    );
    assert.equal(code, 0, stdout + stderr);
    return stdout;
  };
  for (const line of ["user add root --no-password", "user grant-role root root", "auth enable"])
    await run(line);

  const credentials = await followSecret(path, "root", assert.fail);
  const load = new Load(
    t,
    { client: () => connect({ endpoints, tls: { credentials } }) },
    "load",
    20,
  );
  const first = fleet.members.find((host) => host !== standby) as Host;
  const ask = (command: string, { peerUrl }: Host) =>
    pki([command, "--hosts", peerUrl, "--timeout=60s"], env);
  const rotate = () => ask("rotate", first);
  // A host that is slow to respond makes the command refuse, as it should.
  const takeStep = (step: number): Promise<void> =>
    poll(
      `step ${step}`,
      async () => (await rotate()).stdout.startsWith(`Step ${step} of 3`),
      120_000,
    );
  for (const step of [1, 2, 3]) {
    await takeStep(step);
    for (const host of fleet.members.filter((one) => one !== standby)) {
      copyFileSync(path, pathOf(host));
      await delay(BETWEEN_COPIES_MS);
    }
    assert.match(
      (await rotate()).stderr,
      new RegExp(`\n  ${standby.name} (has another file|cannot be asked)`),
    );
    copyFileSync(path, pathOf(standby));
  }
  await poll("all hosts to have the file", async () => (await ask("status", standby)).code === 0);
  await fleet.settled(3, 1);
  t.diagnostic(await load.verify());
  assert.match(await run("fleet status"), /standby/);
  t.diagnostic(await run("health"));
  const relayed = await ctl([`--endpoints=${urlOf(standby)}`, "health"], { env });
  assert.match(relayed.stdout, /^3 of 3 voters respond/m, relayed.stderr);
  t.diagnostic((await ask("status", standby)).stdout);

  await takeStep(1);
  for (const host of fleet.members) copyFileSync(path, pathOf(host));
  await first.kill();
  const { stderr } = await ask("rotate", standby);
  assert.match(stderr, new RegExp(`\n  ${first.name} cannot be asked: .*connection refused`));
});
