/** Who may join and steer a fleet, and when it refuses to bootstrap. */
import assert from "node:assert/strict";
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { AuthClient } from "../../support/harness/auth.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { Pki } from "../../support/harness/pki.ts";
import { poll } from "../../support/harness/process.ts";
import { Fleet } from "./harness.ts";

function peerTls(trusted: Pki, issuer: Pki, name: string): string[] {
  const { certFile, keyFile } = issuer.issue(name);
  return [
    ...[`--peer-cert-file=${certFile}`, `--peer-key-file=${keyFile}`],
    ...[`--peer-trusted-ca-file=${trusted.caFile}`, "--peer-client-cert-auth"],
  ];
}

test("fleet: works with authentication and peer TLS, and keeps an untrusted host out", async (t) => {
  const fleet = await Fleet.create(t, 3, ["--size=3", "--bcrypt-cost=4"]);
  fleet.peerScheme = "https";
  const pki = new Pki();
  const first = fleet
    .host(1)
    .launch({ flags: ["--bootstrap-expect=1", ...peerTls(pki, pki, "h1")] });
  await fleet.settled(1);
  const auth = new AuthClient(first.clientUrl.replace("http://", ""));
  t.after(() => auth.close());
  await auth.enable();

  const stranger = fleet.host(3).launch({ flags: peerTls(pki, new Pki(), "h3") });
  fleet.host(2).launch({ flags: peerTls(pki, pki, "h2") });
  await stranger.server?.says(/no cluster found at --join/);
  const status = await fleet.settled(2);
  assert.deepEqual(
    status.hosts.map(({ name }) => name),
    ["h1", "h2"],
  );

  // Send the command to the follower, which forwards it to the leader.
  const endpoint = `--endpoints=${fleet.host(status.leader === "h1" ? 2 : 1).clientUrl}`;
  const anonymous = await ctl([endpoint, "fleet", "resize", "5"]);
  assert.notEqual(anonymous.code, 0);
  assert.match(anonymous.stderr, /user name is empty/);
  const root = [endpoint, "--user=root:root-secret"];
  const resized = await ctl([...root, "fleet", "resize", "5"]);
  assert.match(resized.stdout, /2 of 5 voters/, resized.stderr);
  const keys = await ctl([...root, "get", "", "--from-key", "-w", "json"]);
  assert.match(keys.stdout, /"revision":1,/, "the fleet wrote no key");
});

test("fleet: a majority of empty hosts, and one --join host is down → they name it, and create no cluster", async (t) => {
  const fleet = await Fleet.create(t, 3, ["--bootstrap-expect=2"]);
  for (const number of [2, 3]) fleet.host(number).launch();
  const { cluster } = await fleet.until("the new hosts name the other", ({ plan }) =>
    plan.text.includes(`not respond and may already have a cluster (${fleet.host(1).peerUrl})`),
  );
  assert.equal(cluster, undefined);
});

test("fleet: does not create an empty cluster beside backups, and restores them if told to", async (t) => {
  const fleet = await Fleet.create(t, 1, ["--bootstrap-expect=1"]);
  const location = join(fleet.directory, "backups");
  const flags = [`--backup-location=${location}`, "--backup-log-period=100ms"];
  const host = fleet.host(1).launch({ flags });
  await fleet.settled(1);
  using client = fleet.client();
  await client.kv.put("kept", "1");
  await poll(
    "a backup",
    () =>
      existsSync(location) &&
      readdirSync(location, { recursive: true }).some((name) => /\.db$/.test(`${name}`)),
  );
  await host.server?.stop();
  await host.destroy();

  host.launch({ flags });
  const { plan } = await fleet.until("it refuses", (status) =>
    /found backups/.test(status.plan.text),
  );
  assert.equal(plan.rule, "bootstrap");
  await host.kill();
  host.launch({ flags: [...flags, `--initial-restore-from=${location}`] });
  await fleet.settled(1);
  using reader = fleet.client();
  assert.equal((await reader.kv.get("kept")).count, 1);
});
