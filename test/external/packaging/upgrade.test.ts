/** Three hosts under systemd install the Debian package at the same moment, under a client. */
import assert from "node:assert/strict";
import { cpSync, existsSync, globSync } from "node:fs";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import {
  Background,
  numberFromEnv,
  poll,
  ROOT,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { buildDirectoryOf, PREVIOUS, RELEASES } from "../../support/harness/release.ts";
import { Machine } from "./machine.ts";
import { buildRelease, commandsOf, START_PAGE } from "./manual.ts";
import { must, skipWithout } from "./root-file-system.ts";
import { IsolatedNetwork } from "./sandbox.ts";

const skip = skipWithout({
  debootstrap: "debootstrap",
  "systemd-nspawn": "systemd-container",
  ip: "iproute2",
});
const OLD_COMMIT = RELEASES[PREVIOUS];
/** The rounds install these in turn: an upgrade, another from this release, and a downgrade. */
const PACKAGES = ["new", "new", "old"];
const ROUNDS = numberFromEnv("UPGRADE_ROUNDS", PACKAGES.length);
const AS_CLIENT = `${commandsOf("Check the cluster", START_PAGE)
  .join("")
  .match(/^export .*\n/gm)
  ?.join("")}`;

let packages: Promise<string> | undefined;

/** Returns a directory with old.deb and new.deb. */
async function buildPackages(): Promise<string> {
  const directory = temporaryDirectory("packages");
  const old = buildDirectoryOf(PREVIOUS, "package");
  if (!existsSync(join(old, "release", "SHA256SUMS"))) {
    const script = `rm -rf "$1"; git clone --quiet "$0" "$1"; cd "$1"; git checkout --quiet $2
      npm run package -- --arch x64 --format deb`;
    must("sh", "-ec", script, ROOT, old, OLD_COMMIT);
  }
  const current = await buildRelease("--arch", "x64", "--format", "deb");
  for (const [name, release] of Object.entries({ old: join(old, "release"), new: current })) {
    cpSync(globSync(`${release}/*_amd64.deb`)[0]!, join(directory, `${name}.deb`));
  }
  return directory;
}

// apt would skip a package whose version is installed.
const install = (name: string): string => `dpkg --install /mnt/${name}.deb 2>&1`;
const pidOf = (host: Machine) => host.sh("systemctl show --value --property=MainPID holdfast");

async function startCluster(t: TestContext, hasAgents: boolean) {
  const shared = temporaryDirectory("shared");
  cpSync(await (packages ??= buildPackages()), shared, { recursive: true });
  const network = new IsolatedNetwork();
  const hosts = [1, 2, 3].map((number) => new Machine(network, number, shared));
  const onEach = <T>(action: (host: Machine) => Promise<T>) => Promise.all(hosts.map(action));
  t.after(() => hosts.forEach((host) => host.dispose()));
  for (const host of hosts) await host.boot();
  await onEach((host) => host.sh(install("old")));
  const [first] = hosts as [Machine];
  await first.sh(`cd /mnt\n${commandsOf("Create the cluster secret", START_PAGE).join("")}`);
  await onEach(async (host) => {
    await host.sh("cp -p /mnt/cluster.secret .");
    const own = `name=${host.name} address=${host.address}`.replace("=h", "=m");
    const commands = hasAgents
      ? commandsOf("Start the fleet", START_PAGE)
      : commandsOf("Under systemd", "docs/operating/cluster.md");
    await host.sh(commands.join("").replace("name=m1 address=10.0.0.1", own));
  });
  const untilHealthy = () => first.eventually(`${AS_CLIENT}holdfast ctl endpoint health`);
  await untilHealthy();
  await first.sh(`${AS_CLIENT}cd /mnt; holdfast pki client app --out app`);
  const client = new Background("nsenter", [
    `--net=${network.addHost(9)}`,
    process.execPath,
    join(import.meta.dirname, "upgrade-client.child.ts"),
    join(shared, "app"),
    ...hosts.map(({ address }) => `https://${address}:2379`),
  ]);
  await poll("the client runs", () => client.stdout.includes("running"), 120_000);
  const endClient = async (): Promise<void> => {
    client.write("end");
    assert.equal(await client.exited, 0, client.stderr);
    t.diagnostic(client.stdout.trim().split("\n").at(-1)!);
  };
  return { hosts, onEach, untilHealthy, endClient };
}

for (const hasAgents of [true, false]) {
  const kind = hasAgents ? "with agents" : "without agents";

  test(`Debian package, ${kind}: all hosts install it at once → they take turns, and no call fails`, {
    skip,
  }, async (t) => {
    const { onEach, untilHealthy, endClient } = await startCluster(t, hasAgents);
    await onEach((host) =>
      host.sh(`unit() {
          printf '[Unit]\\n%s=holdfast.service\\nAfter=holdfast.service\\n[Service]\\nExecStart=sleep infinity' $2 \\
            >/etc/systemd/system/$1.service
        }
        unit requires Requires; unit bound BindsTo; systemctl start requires bound`),
    );
    for (let round = 0; round < ROUNDS; round += 1) {
      const name = PACKAGES[round % PACKAGES.length]!;
      const before = await onEach(pidOf);
      for (const printed of await onEach((host) => host.sh(install(name)))) {
        assert.match(
          printed,
          /stopping the service for the upgrade: the other members are healthy/,
        );
      }
      await untilHealthy();
      await onEach((host) =>
        host.eventually("for unit in requires bound; do systemctl is-active $unit; done"),
      );
      for (const [at, pid] of (await onEach(pidOf)).entries()) assert.notEqual(pid, before[at]);
    }
    await endClient();
  });
}

test("Debian package: a host does not come back → the others keep their release, and say why", {
  skip,
}, async (t) => {
  const { hosts, onEach, untilHealthy, endClient } = await startCluster(t, true);
  const [h1, h2, h3] = hosts as [Machine, Machine, Machine];
  const settings = "/etc/holdfast/holdfast.env";
  for (const [host, release] of [
    [h1, "old"],
    [h2, "new"],
  ] as const) {
    await host.sh(`echo ETCD_DEAD_AFTER=5s >>${settings}`);
    await host.sh(release === "new" ? install("new") : "systemctl restart holdfast");
    await untilHealthy();
  }
  await h3.sh(`echo ETCD_QUOTA_BACKEND_BYTES=8GB >>${settings}`);
  assert.match(await h3.sh(install("new")), /the service is not back[^]*ETCD_QUOTA_BACKEND_BYTES/);
  const pids = await onEach(pidOf);
  for (const refused of await Promise.all([
    h1.attempt(install("new")),
    h2.attempt(install("old")),
  ])) {
    assert.equal(refused.code, 1, refused.stdout);
    assert.match(
      refused.stdout,
      /not upgrading this host, whose service keeps running: h3 does not/,
    );
  }
  assert.deepEqual(await onEach(pidOf), pids);
  assert.equal(await h2.sh("dpkg --verify holdfast; dpkg --audit"), "");
  assert.match((await h1.attempt(`${AS_CLIENT}holdfast health`)).stdout, /h3: it does not respond/);
  await endClient();

  await h2.sh("systemctl stop holdfast");
  assert.match(await h1.sh(install("new")), /for the upgrade: this host's member has no leader/);
  assert.notEqual(await pidOf(h1), pids[0]);
});
