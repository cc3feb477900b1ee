/** The longer procedures of the manual, for the table in steps.ts. */
import { ROOT } from "../harness/process.ts";
import type { Mishap } from "./checks.ts";
import { startDns } from "./dns.ts";
import {
  active,
  BACKUPS,
  FEATURES,
  flagsOf,
  has,
  type Program,
  type Setup,
  switchFeatures,
} from "./features.ts";
import { command } from "./manual.ts";
import { type Site, Violation } from "./site.ts";
import { toleratesLoss } from "./step.ts";

const EXISTING = "--initial-cluster-state=existing";
const PKI = "--cluster-secret-file secret";
const EXAMPLE_ID = "e26907e8576b6ba4";
/** cluster.md says to wait these out. */
const NOT_YET = /unhealthy cluster|learner member which is in sync with leader/;

const bootstrapFlags = (site: Site): string =>
  has(site, "fleet") ? `--bootstrap-expect=${site.members}` : "";

/** The flag must not stay on a single host, and no later step is a bootstrap. */
async function forgetBootstrap(site: Site): Promise<void> {
  if (has(site, "fleet")) for (const host of site.hosts) await site.configure(host);
}

export async function bootstrap(site: Site, members: number): Promise<void> {
  const user = has(site, "non-root") ? "nobody" : "root";
  // The checkout may be in a home directory that this user cannot enter.
  const canRead = `setpriv --reuid ${user} --clear-groups test -r ${ROOT} -a -x ${process.execPath}`;
  await site.sh(
    "chmod 755 . && mkdir bin scratch && mount -t tmpfs tmpfs scratch",
    `cc -shared -fPIC -O -o bin/faults.so ${import.meta.dirname}/faults.c -ldl`,
    `${canRead} >privileges || echo --inh-caps +dac_read_search --ambient-caps +dac_read_search >privileges`,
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
  await site.start(site.hosts, bootstrapFlags(site));
  site.clientTls = site.tls;
  await site.setUpClients();
  if (has(site, "standby")) await addStandby(site);
  await forgetBootstrap(site);
  await switchFeatures(site, active(site), "on");
}

export async function addStandby(site: Site): Promise<number> {
  const host = await site.addHost(site.standbys);
  await site.start([host]);
  await site.until(`${command("fleet.md: Commands", "status")} | grep -qw h${host}`);
  return host;
}

/** Turns features on and off, with a rolling restart if their flags need one. */
export async function changeFeatures(site: Site, features: readonly string[]): Promise<void> {
  const [before, after] = [active(site), active({ ...setupOf(site), features })];
  const added = after.filter((name) => !before.includes(name));
  const removed = before.filter((name) => !after.includes(name));
  site.features = features;
  if ([...added, ...removed].some((name) => FEATURES[name]!.flags)) await site.restartAll();
  await switchFeatures(site, removed, "off");
  await switchFeatures(site, added, "on");
}

export function setupOf({ program, members, features }: Setup): Setup {
  return { program, members, features };
}

/** Migrates, upgrades or downgrades. First turns off what the new program lacks. */
export async function changeProgram(site: Site, program: Program): Promise<void> {
  const { features, program: old } = site;
  const kept = active(site).filter((name) => has({ ...setupOf(site), program }, name));
  await changeFeatures(site, kept);
  // After a rotation, 0.3.0 does not serve a client that still has the old ca.pem.
  if (program === "0.3.0" && has(site, "secret")) {
    await site.reconnectApplication({ isRestart: true });
  }
  [site.program, site.features] = [program, features];
  if (old === "etcd" || program === "etcd") {
    for (const host of site.hosts) {
      await site.sh(`host stop h${host}`);
      if (program === "etcd") await exportToEtcd(site, host);
      else await rehearse(site, host);
      if (site.interruption !== undefined) {
        await site.configure(host);
        await site.sh(`host start h${host}`);
        await site.sleep(site.interruption.below(20) / 10);
        await site.sh(`host kill h${host}`);
      }
      await site.start([host]);
      // An operator watches the first member for a while, in which it makes its first backup.
      const isFirst = host === site.hosts[0] && site.members > 1;
      if (isFirst && has(site, ...BACKUPS)) await site.sleep(35);
    }
  } else if (active(site).length > kept.length || !canRestartByCommand(site)) {
    await site.restartAll();
  } else {
    for (const host of site.machines) await site.configure(host);
    await restartByCommand(site);
  }
  const added = active(site).filter((name) => !kept.includes(name));
  await switchFeatures(site, added, "on");
}

async function exportToEtcd(site: Site, host: number): Promise<void> {
  const directories = { "DATA-DIR": site.directories(host) };
  await site.resumable(command("migration.md: Go back to etcd", "export-to-etcd", directories), 1);
}

async function rehearse(site: Site, host: number): Promise<void> {
  const rehearsal = command("migration.md: Rehearse first", "rehearse", {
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
async function join(site: Site, host: number): Promise<void> {
  const section = "cluster.md: Add a member";
  const own = { m4: `h${host}`, "http://127.0.0.1:22380": site.url(host, 2380) };
  await site.retry(command(section, "member add", own), NOT_YET);
  await site.configure(host, EXISTING);
  await site.sh(`host start h${host}`);
  await site.retry(command(section, "promote", { [EXAMPLE_ID]: await site.idOf(host) }), NOT_YET);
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
  await site.sh(`host wipe h${host}`);
  await site.setEndpoints();
}

const drain = (host: number): string => command("fleet.md: Commands", "drain", { db3: `h${host}` });

export async function shrink(site: Site, host: number): Promise<void> {
  if (has(site, "fleet")) {
    await site.sh(`${site.endpoints(site.machines)} ${resize(site.members - 1)}`);
    const { members = [] } = await site.health();
    const idle = site.hosts.find((each) => !members.some(({ name }) => name === `h${each}`))!;
    await retire(site, idle);
    return void (await site.sh(drain(idle)));
  }
  const section = "cluster.md: Remove a member";
  const other = site.hosts.find((each) => each !== host)!;
  if ((await site.health()).leader === `h${host}`) {
    await site.sh(
      command(section, "move-leader", { ID_OF_ANOTHER_MEMBER: await site.idOf(other) }),
    );
  }
  await site.sh(`host may-exit h${host}`);
  const remove = command(section, "member remove", { [EXAMPLE_ID]: await site.idOf(host) });
  await site.retry(`${site.endpoints([other])} ${remove}`, NOT_YET);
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

/** Revokes a client that `host` has just served, in the operator's files only. */
export async function revoke(site: Site, host: number): Promise<void> {
  const name = `former-${site.revoked.length}`;
  await site.issue(name);
  const files = `ETCDCTL_CERT=${name}/cert.pem ETCDCTL_KEY=${name}/key.pem`;
  await site.sh(`${files} ${site.endpoints([host])} holdfast ctl get /probe`);
  const own = { "cluster.secret": "secret", "app-tls": name };
  const bySecret = command("cluster-secret.md: Clients", "pki revoke", own);
  await site.sh(has(site, "secret") ? bySecret : `ca revoke ${name}`);
  site.revoked.push(name);
}

/** Takes one step of a rotation in the operator's file. */
export async function rotate(site: Site): Promise<string> {
  const flags = `${PKI} --hosts ${site.url(site.hosts[0]!, 2380)}`;
  await site.until(`holdfast pki status ${flags}`);
  return await site.retry(`holdfast pki rotate ${flags}`, /client/);
}

/** The application is restarted only if a tool asks for that. */
export async function rotateSecret(site: Site): Promise<void> {
  await rotate(site);
  await finishRotation(site);
}

export async function finishRotation(site: Site): Promise<void> {
  await site.sh("host distribute");
  let said = await rotate(site);
  await site.sh("host distribute");
  await site.application.pause();
  for (const name of ["root", "app"]) said += await site.issue(name);
  await site.sh("chown -R nobody app");
  await site.reconnectApplication({ isRestart: /restart/i.test(said) });
  for (const host of site.hosts) {
    for (const name of ["root", "app"]) {
      const files = `ETCDCTL_CERT=${name}/cert.pem ETCDCTL_KEY=${name}/key.pem`;
      await site.until(`${files} ${site.endpoints([host])} holdfast ctl get /probe`);
    }
  }
  await rotate(site);
  await site.sh("host distribute");
}

export async function rotateCa(site: Site): Promise<void> {
  await site.sh("ca init && cat ca/cert.pem >>trusted.pem", "host distribute");
  await site.setUpClients();
  await site.sh(
    "ca issue member",
    "host distribute",
    "cp ca/cert.pem trusted.pem",
    "host distribute",
  );
}

/** Moves to the cluster secret, or from it to `tls`. */
export async function changeTls(site: Site, tls: string | undefined): Promise<void> {
  const others = site.features.filter((name) => name !== site.tls);
  const withTls = (name: string | undefined) => (name === undefined ? others : [...others, name]);
  const old = tls === "secret" ? site.tls : tls;
  site.features = withTls(old);
  await site.restartAll("--cluster-secret-file=etc/secret --tls-transition");
  site.clientTls = tls;
  site.revoked = [];
  await site.setUpClients();
  if (tls === undefined) await site.until("holdfast ctl member list | grep -c https | grep -qx 0");
  site.features = withTls(tls);
  await site.restartAll();
}

/** These hosts lose their disks, and the cluster is gone. */
async function loseAll(site: Site, safeWrites: number, hosts = site.machines): Promise<void> {
  await site.sh(...hosts.map((host) => `host wipe h${host}`));
  await site.application.pause();
  site.application.mayHaveLost(safeWrites);
  site.token += 1;
}

/** Runs a restore, which needs an empty directory again if it was killed. */
async function restore(site: Site, host: number, restoration: string): Promise<void> {
  await site.resumable(restoration, 1, `host wipe h${host}`);
}

export async function restoreSnapshot(site: Site): Promise<void> {
  const safeWrites = site.application.writes - 1;
  const first = site.hosts[0]!;
  const endpoint = site.endpoints([first]);
  // The read makes sure that this member has applied the acknowledged writes.
  await site.sh(
    `${endpoint} holdfast ctl get /probe`,
    `${endpoint} ${command("backup.md: Take a snapshot", "snapshot save")}`,
  );
  await loseAll(site, Math.max(0, safeWrites));
  const token = { "restored-1": `token-${site.token}` };
  if (has(site, "fleet")) {
    const restoration = command("restore.md: Restore a fleet to an earlier state", "restore", {
      "--from s3://my-backups/prod --to-revision 300450":
        "snap.db --bump-revision 1000000000 --mark-compacted",
      "/var/lib/holdfast": site.directories(first),
      "$(hostname)": `h${first}`,
      $url: site.url(first, 2380),
      ...token,
    });
    await restore(site, first, restoration);
    await site.start([first]);
  } else {
    for (const host of site.hosts) {
      const restoration = command("restore.md: Restore from a snapshot", "restore", {
        "--name m1": `--name h${host}`,
        "m1.etcd": site.directories(host),
        "m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380,m3=http://10.0.0.3:2380":
          site.initialCluster,
        "urls http://10.0.0.1:2380": `urls ${site.url(host, 2380)}`,
        ...token,
      });
      await restore(site, host, restoration);
    }
  }
  await site.start(site.machines);
  await site.reconnectApplication();
}

/** Starts a cluster of one on the data that is ready on `first`, and adds the rest. */
async function rebuild(site: Site, first: number, add = join): Promise<void> {
  const rest = site.hosts.filter((host) => host !== first);
  site.hosts = [first];
  await site.start([first]);
  await site.setEndpoints();
  await site.reconnectApplication();
  for (const host of rest) {
    site.hosts = [...site.hosts, host].sort((a, b) => a - b);
    await add(site, host);
  }
}

/** One host stops, and the others back up newer writes. Returns how many writes they have saved. */
async function leaveBehind(site: Site, stale: number): Promise<number> {
  await site.sh(`host stop h${stale}`);
  await site.sleep(8);
  const safeWrites = site.application.writes - 1;
  const other = site.hosts.find((host) => host !== stale)!;
  const revision = await remove(site, "/probe");
  const from = `--from h${other}/backup-disk/backups --identity key.txt`;
  await site.until(`holdfast utl backup verify ${from} --to-revision ${revision}`);
  return safeWrites;
}

export async function restoreBackups(site: Site, variant: string): Promise<void> {
  const first = site.hosts[0]!;
  const safeWrites = variant === "stale-host" ? await leaveBehind(site, first) : site.safeWrites;
  const lost = variant === "standby-runs" ? [...site.hosts] : site.machines;
  await loseAll(site, safeWrites, lost);
  if (!has(site, "fleet")) {
    const restoration = command("restore.md: Restore from scheduled backups", "restore", {
      "--from /backup/holdfast": site.backups,
      m1: `h${first}`,
      "restored.etcd": site.directories(first),
      "http://10.0.0.1:2380": site.url(first, 2380),
      "restored-2": `token-${site.token}`,
    });
    await restore(site, first, restoration);
    return await rebuild(site, first);
  }
  const from = `--initial-restore-from=${flagsOf(site, first).get("backup-location")}`;
  const flags = `${from} --initial-restore-identity=../key.txt`;
  for (const host of lost) {
    await site.configure(
      host,
      site.hosts.includes(host) ? `${bootstrapFlags(site)} ${flags}` : flags,
    );
  }
  await site.sh(...lost.map((host) => `host start h${host}`));
  for (const host of site.machines) await site.ready(host);
  await forgetBootstrap(site);
  await site.reconnectApplication();
}

/** All hosts but one are lost. If they return, they have their old disks. */
export async function recover(
  site: Site,
  survivor: number,
  isReturn: boolean,
): Promise<Mishap | void> {
  const lost = site.hosts.filter((host) => host !== survivor);
  await site.sh(...lost.map((host) => `host ${isReturn ? "kill" : "wipe"} h${host}`));
  await site.application.pause();
  site.application.mayHaveLost(site.safeWrites);
  if (has(site, "fleet")) {
    await site.until(`${site.endpoints([survivor])} holdfast health | grep -q unavailable`);
    const recovery = command("quorum-loss.md: In a fleet", "disaster");
    await site.resumable(
      `host run h${survivor} ${recovery} ${site.directories(survivor)} --yes`,
      3,
    );
    await site.start(lost);
    return await site.reconnectApplication();
  }
  await site.sh(`host stop h${survivor}`);
  const own = { "/var/lib/holdfast": site.directories(survivor) };
  await site.resumable(command("quorum-loss.md: Without agents", "recover", own), 2);
  if (!isReturn) return await rebuild(site, survivor);

  await site.start([survivor]);
  await site.start(lost);
  return {
    codes: ["incarnation-conflict"],
    byHand: ([finding]) => rejoin(site, survivor, finding!.action),
  };
}

/** Does what `advice` says to keep the survivor's data. */
async function rejoin(site: Site, survivor: number, advice: string): Promise<void> {
  const choice = advice
    .split("; ")
    .find((each) => each.startsWith(`to keep the data of h${survivor},`));
  const [flag] = /--join-incarnation=\w+/.exec(choice ?? "") ?? [];
  if (flag === undefined) throw new Violation("the advice can be followed", advice);
  const [add] = /holdfast ctl member add[^`]*/.exec(choice!) ?? [];
  await site.sh(...site.hosts.flatMap((host) => (host === survivor ? [] : `host stop h${host}`)));
  await rebuild(site, survivor, async (_, host) => {
    const own = add?.replace("NAME", `h${host}`).replace("ITS_PEER_URLS", site.url(host, 2380));
    if (own !== undefined) await site.retry(own, NOT_YET);
    await site.start([host], flag);
    await site.configure(host);
    await site.setEndpoints();
  });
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
    // Kubernetes runs it again until it succeeds.
    await site.until(`node ${ROOT}/deploy/helm/holdfast/files/apply-users.ts users`);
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
