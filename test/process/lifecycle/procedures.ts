/** The manual's procedures that change a cluster's members, program and keys, for steps.ts. */
import type { FleetStatus } from "#fleet";
import { ROOT } from "../../support/harness/process.ts";
import { startDns } from "./dns.ts";
import {
  active,
  BACKUPS,
  FEATURES,
  has,
  type Program,
  type Setup,
  switchFeatures,
} from "./features.ts";
import { command } from "./manual.ts";
import { Violation } from "./shell.ts";
import type { Site } from "./site.ts";
import { toleratesLoss } from "./step.ts";

const EXISTING = "--initial-cluster-state=existing";
const EXAMPLE_ID = "e26907e8576b6ba4";
/** cluster.md says to wait these out. */
export const NOT_YET = /unhealthy cluster|learner member which is in sync with leader/;

export const bootstrapFlags = (site: Site): string =>
  has(site, "fleet") ? `--bootstrap-expect=${site.members}` : "";

/** The flag must not stay on a single host, and no later step is a bootstrap. */
export async function forgetBootstrap(site: Site): Promise<void> {
  if (has(site, "fleet")) for (const host of site.servers) await site.configure(host);
}

export async function bootstrap(site: Site, members: number): Promise<void> {
  const user = has(site, "non-root") ? "nobody" : "root";
  // The checkout may be in a home directory that this user cannot enter.
  const canRead = `setpriv --reuid ${user} test -r ${ROOT} -a -x ${process.execPath}`;
  const mayRead = "--inh-caps +dac_read_search --ambient-caps +dac_read_search";
  await site.sh(
    "chmod 755 . && mkdir bin scratch && mount -t tmpfs tmpfs scratch",
    `cc -shared -fPIC -O -o bin/faults.so ${import.meta.dirname}/faults.c -ldl`,
    `${canRead} >privileges || echo ${mayRead} >privileges`,
    `host network ${user}`,
  );
  await startDns(site.dnsFaults);
  site.provide("current");
  await site.sh(
    "export ETCDCTL_COMMAND_TIMEOUT=60s",
    "export ETCDCTL_DIAL_TIMEOUT=30s",
    "export XDG_STATE_HOME=state",
    "ca init && ca issue member && cp ca/cert.pem trusted.pem",
    "holdfast pki init secret && age-keygen -o key.txt && chmod a+r key.txt",
    "openssl genpkey -algorithm ed25519 -out token.key",
  );
  while (site.members < members) await site.addHost();
  // A fleet starts at both sites at once.
  if (has(site, "fleet") && has(site, "replicas")) {
    while (site.replicas.length < replicasFor(site)) await site.addHost(site.replicas);
  }
  await site.start(site.servers, bootstrapFlags(site));
  site.clientTls = site.tls;
  await site.setUpClients();
  if (has(site, "standby")) await addStandby(site);
  await forgetBootstrap(site);
  await turnOn(site, active(site));
}

async function turnOn(site: Site, features: string[]): Promise<void> {
  await switchFeatures(site, features, "on");
  if (!features.includes("replicas") || site.replicas.length > 0) return;
  if (has(site, "fleet")) await site.sh(voterZones(site.zones.voters));
  await setReplicas(site, replicasFor(site));
}

const replicasFor = ({ members }: Setup): number => Math.min(members, 3);

export const voterZones = (zone: string): string =>
  command("sites.md: Switch over", "voter-zones", { west: zone });

/** Adds replicas on new hosts, or removes the last ones. */
export async function setReplicas(site: Site, count: number): Promise<void> {
  while (site.replicas.length < count) await joinAsReplica(site, await site.addHost(site.replicas));
  for (const host of site.replicas.slice(count)) await removeReplica(site, host);
}

/** The host is empty, and already in `site.replicas`. */
export async function joinAsReplica(site: Site, host: number): Promise<void> {
  if (has(site, "fleet")) return await site.start([host]);
  const own = { m4: `h${host}`, "http://10.0.0.4:2380": site.url(host, 2380) };
  await site.retry(command("cluster.md: Add a member", "member add", own), NOT_YET);
  await site.start([host], EXISTING);
}

async function removeReplica(site: Site, host: number): Promise<void> {
  if (!has(site, "fleet")) return await removeMember(site, host);
  await site.sh(drain(host));
  await retire(site, host);
}

async function goBackToOneSite(site: Site): Promise<void> {
  await setReplicas(site, 0);
  if (has(site, "fleet")) await site.sh(command("sites.md: Go back to one site", "--clear"));
}

export async function addStandby(site: Site): Promise<number> {
  const host = await site.addHost(site.standbys);
  await site.start([host]);
  const isListed = `${command("fleet.md: Commands", "status")} | grep -qw h${host}`;
  await site.retry(isListed, /^$|leader|deadline|timed out/);
  return host;
}

/** Turns features on and off, with a rolling restart if their flags need one. */
export async function changeFeatures(site: Site, features: readonly string[]): Promise<void> {
  const [before, after] = [active(site), active({ ...setupOf(site), features })];
  const added = after.filter((name) => !before.includes(name));
  const removed = before.filter((name) => !after.includes(name));
  if (removed.includes("replicas")) await goBackToOneSite(site);
  site.features = features;
  if ([...added, ...removed].some((name) => FEATURES[name]!.flags)) await site.restartAll();
  await switchFeatures(site, removed, "off");
  await turnOn(site, added);
}

export function setupOf({ program, members, features }: Setup): Setup {
  return { program, members, features };
}

/** Migrates, upgrades or downgrades. First turns off what the new program lacks. */
export async function changeProgram(
  site: Site,
  program: Program,
  beforeLastHost?: () => Promise<void>,
): Promise<void> {
  const { features, program: old } = site;
  // etcd keeps a replica as a plain learner.
  const isKept = (name: string): boolean =>
    has({ ...setupOf(site), program }, name) || (name === "replicas" && program === "etcd");
  const kept = active(site).filter(isKept);
  await changeFeatures(site, kept);
  [site.program, site.features] = [program, features];
  if (old === "etcd" || program === "etcd") {
    const learners = site.replicas.splice(0);
    for (const host of site.hosts) {
      if (host === site.hosts.at(-1)) await beforeLastHost?.();
      await site.sh(`host stop h${host}`);
      const flags = program === "etcd" ? await exportToEtcd(site, host) : "";
      if (old === "etcd") await rehearse(site, host);
      if (site.interruption !== undefined) {
        await site.configure(host, flags);
        await site.sh(`host start h${host}`);
        await site.sleep(site.interruption.below(20) / 10);
        await site.sh(`host kill h${host}`);
      }
      await site.start([host], flags);
      // An operator watches the first member for a while, in which it makes its first backup.
      const isFirst = host === site.hosts[0] && site.members > 1;
      if (isFirst && has(site, ...BACKUPS)) await site.sleep(35);
    }
    for (const host of learners) await exportReplica(site, host);
    for (const host of learners) await removeMember(site, host);
  } else if (active(site).length > kept.length || !canRestartByCommand(site)) {
    await site.restartAll();
  } else {
    for (const host of site.machines) await site.configure(host);
    await restartByCommand(site);
    if (has(site, "fleet")) await checkVersions(site);
  }
  const added = active(site).filter((name) => !kept.includes(name));
  await turnOn(site, added);
}

async function checkVersions(site: Site): Promise<void> {
  const status = await site.until("holdfast ctl fleet status -w json 2>/dev/null");
  const versions = new Set((JSON.parse(status) as FleetStatus).hosts.map((host) => host.version));
  versions.delete("");
  if (versions.size > 1) throw new Violation("fleet restart restarts every host", status);
}

/** Returns the flag that the command asks for, if any. */
async function exportToEtcd(site: Site, host: number): Promise<string> {
  const directories = { "DATA-DIR": site.directories(host) };
  const conversion = command("migration.md: Go back to etcd", "export-to-etcd", directories);
  return /--max-learners=\d+/.exec(await site.resumable(conversion, 1))?.[0] ?? "";
}

/** Checks that etcd takes the replica for a learner, which gets new writes. */
async function exportReplica(site: Site, host: number): Promise<void> {
  await site.sh(`host stop h${host}`);
  await site.configure(host, await exportToEtcd(site, host));
  await site.sh(`host start h${host}`);
  await site.until(`curl -s 10.0.0.${host}:2381/metrics | grep -q '^etcd_mvcc_put_total [1-9]'`);
  await site.sh(`holdfast ctl member list | grep -q 'started, h${host},.*true$'`);
}

async function rehearse(site: Site, host: number): Promise<void> {
  const rehearsal = command("migration.md: Rehearse a migration", "rehearse", {
    "/var/lib/etcd": "disk/data",
    "--config-file /etc/etcd/etcd.yml": "$(sed 's|.*[.]/program ||' command)",
  });
  await site.sh(`(cd h${host} && ${rehearsal})`);
}

/** cluster.md names what rolling-restart needs. */
export function canRestartByCommand(setup: Setup): boolean {
  return has(setup, "fleet") || (toleratesLoss(setup) && !has(setup, "http-port"));
}

export async function restartByCommand(site: Site): Promise<void> {
  const restart = has(site, "fleet")
    ? command("upgrade.md: Upgrade", "fleet restart")
    : command("upgrade.md: Upgrade", "rolling-restart", {
        " --expect-version VERSION": "",
        "ssh %h systemctl restart holdfast": "host restart %n",
      });
  await site.resumable(restart, 5 * site.members);
}

/** Adds a member on an empty host, which is already in `site.hosts`. */
export async function join(site: Site, host: number): Promise<void> {
  const section = "cluster.md: Add a member";
  const own = { m4: `h${host}`, "http://10.0.0.4:2380": site.url(host, 2380) };
  await site.retry(command(section, "member add", own), NOT_YET);
  await site.configure(host, EXISTING);
  await site.sh(`host start h${host}`);
  await promote(site, host);
}

export async function promote(site: Site, host: number): Promise<void> {
  const own = { [EXAMPLE_ID]: await site.idOf(host) };
  await site.retry(command("cluster.md: Add a member", "promote", own), NOT_YET);
  await site.ready(host);
  await site.setEndpoints();
}

const resize = (size: number): string => command("fleet.md: Commands", "resize", { 5: `${size}` });

export async function grow(site: Site): Promise<void> {
  if (!has(site, "fleet")) return await join(site, await site.addHost());
  await addStandby(site);
  await site.sh(resize(site.members + 1));
  // Which of two standbys votes now shows in the next check.
  site.hosts.push(site.standbys.pop()!);
  await site.followRoles(await site.health());
}

export async function retire(site: Site, host: number): Promise<void> {
  site.hosts = site.hosts.filter((each) => each !== host);
  site.standbys = site.standbys.filter((each) => each !== host);
  site.replicas = site.replicas.filter((each) => each !== host);
  await site.sh(`host wipe h${host}`);
  await site.setEndpoints();
}

const drain = (host: number): string => command("fleet.md: Commands", "drain", { db3: `h${host}` });

export async function shrink(site: Site, host: number): Promise<void> {
  if (!has(site, "fleet")) return await removeMember(site, host);
  await site.sh(`${site.endpoints(site.machines)} ${resize(site.members - 1)}`);
  const { members = [] } = await site.health();
  const idle = site.hosts.find((each) => !members.some(({ name }) => name === `h${each}`))!;
  await retire(site, idle);
  await site.sh(drain(idle));
}

/** If it leads, `other` takes over. */
export async function removeMember(
  site: Site,
  host: number,
  other = site.hosts.find((each) => each !== host)!,
): Promise<void> {
  const section = "cluster.md: Remove a member";
  if ((await site.cluster.leader()).name === `h${host}`) {
    await site.sh(
      command(section, "move-leader", { ID_OF_ANOTHER_MEMBER: await site.idOf(other) }),
    );
  }
  await site.sh(`host may-exit h${host}`);
  const remove = command(section, "member remove", { [EXAMPLE_ID]: await site.idOf(host) });
  await site.retry(`${site.endpoints([other])} ${remove}`, NOT_YET);
  // It exits by itself, after it has finished its clients' requests.
  if (site.program === "current") await site.until(`[ ! -e h${host}/running ]`);
  await retire(site, host);
}

export async function replace(site: Site, old: number): Promise<void> {
  if (has(site, "fleet")) {
    await addStandby(site);
    await site.resumable(`env ${site.endpoints(site.machines)} ${drain(old)}`, 5);
    site.hosts.push(site.standbys.pop()!);
    await retire(site, old);
    return await site.followRoles(await site.health());
  }
  const id = await site.idOf(old);
  await retire(site, old);
  const host = await site.addHost();
  await site.configure(host, EXISTING);
  const replacement = command("cluster.md: Replace a lost member", "replace", {
    "1dfc8a71fde39d21": id,
  });
  const place = `--name h${host} --peer-urls ${site.url(host, 2380)}`;
  await site.resumable(`${replacement} ${place} --exec 'host start %n'`, 6);
  await site.setEndpoints();
}

/** Deletes the keys under a prefix, and returns the revision. */
export async function remove(site: Site, prefix: string): Promise<number> {
  const deleted = await site.sh(`holdfast ctl del ${prefix} --prefix -w json`);
  return Number(/"revision":(\d+)/.exec(deleted)![1]);
}

export async function compact(site: Site, revision: number): Promise<void> {
  await site.sh(`holdfast ctl compaction --physical ${revision}`);
}

/** Deletes the application's keys by mistake, and takes that back. */
export async function undo(site: Site): Promise<void> {
  const revision = await remove(site, "/load/");
  let from = "";
  if (has(site, ...BACKUPS)) {
    await site.until(`holdfast utl backup verify ${site.backups} --to-revision ${revision}`);
    await compact(site, revision);
    from = ` ${site.backups}`;
  }
  const own = { "/shop/": "/load/", '"$good"': `${revision - 1}` };
  await site.resumable(`${command("undo.md: Undo", "--yes", own)} --only-deleted${from}`, 1);
}

/** What the Helm chart's pods do: adds a user and changes root's password, then takes both back. */
export async function applyChartUsers(site: Site): Promise<void> {
  const apply = async (users: object, rootPassword: string): Promise<void> => {
    await site.sh(
      `echo '${JSON.stringify(users)}' >users/users.json`,
      `printf ${rootPassword} >users/root-password`,
    );
    // Kubernetes runs it again until it succeeds. A pod has no ETCDCTL_USER.
    const script = `${ROOT}/deploy/helm/holdfast/files/apply-users.ts`;
    await site.until(`env -u ETCDCTL_USER node ${script} users`);
  };
  await site.sh("mkdir -p users && printf report >users/report-password", "cp token.key users");
  await site.restartAll(FEATURES["jwt"]!.flags!(0, site));
  await apply({ report: ["/report/"] }, "changed");
  await site.until("ETCDCTL_USER=report:report holdfast ctl get /report/");
  await site.until("ETCDCTL_USER=root:changed holdfast ctl user list");
  await apply({}, "root");
  await site.restartAll();
  await site.reconnectApplication();
}
