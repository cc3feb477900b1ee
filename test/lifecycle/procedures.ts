/** The longer procedures of the manual, for the table in steps.ts. */
import { ROOT } from "../harness/process.ts";
import { active, BUCKET, has, type Program, type Setup, switchFeatures } from "./features.ts";
import { FEATURES } from "./features.ts";
import type { Site } from "./site.ts";

const EXISTING = "--initial-cluster-state=existing";
export const PKI = "--cluster-secret-file secret";

const bootstrapFlags = (site: Site): string =>
  has(site, "fleet") ? `--bootstrap-expect=${site.members}` : "";

/** The flag must not stay on a single host, and no later step is a bootstrap. */
async function forgetBootstrap(site: Site): Promise<void> {
  if (has(site, "fleet")) for (const host of site.hosts) await site.configure(host);
}

export async function bootstrap(site: Site, members: number): Promise<void> {
  await site.sh("chmod 755 . && mkdir bin scratch && mount -t tmpfs tmpfs scratch", "host network");
  site.provide("current");
  await site.sh(
    "export ETCDCTL_COMMAND_TIMEOUT=60s",
    "export ETCDCTL_DIAL_TIMEOUT=30s",
    "export XDG_STATE_HOME=state",
    "ca init && ca issue member && cp ca/cert.pem trusted.pem",
    "holdfast pki init secret && age-keygen -o key.txt",
  );
  while (site.members < members) await site.addHost();
  await site.start(site.hosts, bootstrapFlags(site));
  await forgetBootstrap(site);
  site.clientTls = site.tls;
  await site.setUpClients();
  await switchFeatures(site, active(site), "on");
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
      if (program === "etcd") {
        await site.sh(`holdfast utl export-to-etcd --data-dir h${host}/disk/data`);
      } else {
        const flags = `$(sed 's|.*[.]/program ||' command)`;
        await site.sh(`(cd h${host} && holdfast utl rehearse --data-dir disk/data -- ${flags})`);
      }
      await site.start([host]);
      // An operator watches the first member for a while, in which it makes its first backup.
      const isFirst = host === site.hosts[0] && site.members > 1;
      if (isFirst && has(site, "directory", "bucket")) await site.sleep(35);
    }
  } else if (active(site).length > kept.length || (!has(site, "fleet") && site.members < 3)) {
    await site.restartAll();
  } else {
    for (const host of site.hosts) await site.configure(host);
    await restartByCommand(site);
  }
  const added = active(site).filter((name) => !kept.includes(name));
  await switchFeatures(site, added, "on");
}

export async function restartByCommand(site: Site): Promise<void> {
  const command = has(site, "fleet") ? "fleet restart" : "rolling-restart --exec 'host restart %n'";
  await site.sh(`holdfast ctl ${command}`);
}

/** Adds a member on an empty host, which is already in `site.hosts`. */
async function join(site: Site, host: number): Promise<void> {
  await site.retry(
    `holdfast ctl member add h${host} --learner --peer-urls=${site.url(host, 2380)}`,
  );
  await site.configure(host, EXISTING);
  await site.sh(`host start h${host}`);
  await site.retry(`holdfast ctl member promote ${await site.idOf(host)}`);
  await site.ready(host);
  await site.setEndpoints();
}

export async function grow(site: Site): Promise<void> {
  const host = await site.addHost();
  if (!has(site, "fleet")) return await join(site, host);
  await site.sh(`holdfast ctl fleet resize ${site.members} --no-wait`);
  await site.start([host]);
  await site.setEndpoints();
}

async function retire(site: Site, host: number): Promise<void> {
  site.hosts = site.hosts.filter((each) => each !== host);
  await site.sh(`host wipe h${host}`);
  await site.setEndpoints();
}

export async function shrink(site: Site, host: number): Promise<void> {
  if (has(site, "fleet")) {
    await site.sh(`holdfast ctl fleet resize ${site.members - 1}`);
    const { members = [] } = await site.health();
    const standby = site.hosts.find((each) => !members.some(({ name }) => name === `h${each}`));
    return await retire(site, standby!);
  }
  const isLeader = (await site.health()).leader === `h${host}`;
  const other = site.hosts.find((each) => each !== host)!;
  if (isLeader) await site.retry(`holdfast ctl move-leader ${await site.idOf(other)}`);
  await site.sh(`host may-exit h${host}`);
  const remove = `holdfast ctl member remove ${await site.idOf(host)}`;
  await site.retry(`ETCDCTL_ENDPOINTS=${site.url(other, 2379)} ${remove}`);
  await retire(site, host);
}

export async function replace(site: Site, old: number): Promise<void> {
  const id = await site.idOf(old);
  if (has(site, "fleet")) {
    const host = await site.addHost();
    await site.configure(host);
    await site.sh(`host start h${host}`);
    await site.retry(`holdfast ctl fleet status | grep -qw h${host}`);
    await site.sh(`holdfast ctl fleet drain h${old}`);
    return await retire(site, old);
  }
  await retire(site, old);
  const host = await site.addHost();
  await site.configure(host, EXISTING);
  const place = `--name h${host} --peer-urls ${site.url(host, 2380)}`;
  await site.retry(`holdfast ctl member replace ${id} ${place} --exec 'host start %n'`);
  await site.setEndpoints();
}

/** The application is restarted only if a tool asks for that. */
export async function rotateSecret(site: Site): Promise<void> {
  const hosts = `${PKI} --hosts ${site.url(site.hosts[0]!, 2380)}`;
  let said = await site.retry(`holdfast pki rotate ${hosts}`);
  said += await site.retry(`holdfast pki rotate ${hosts}`);
  await site.application.pause();
  for (const name of ["root", "app"]) said += await site.issue(name);
  await site.sh("chown -R nobody app");
  await site.reconnectApplication({ isRestart: /restart/i.test(said) });
  for (const host of site.hosts) {
    for (const name of ["root", "app"]) {
      const files = `ETCDCTL_CERT=${name}/cert.pem ETCDCTL_KEY=${name}/key.pem`;
      await site.retry(
        `${files} ETCDCTL_ENDPOINTS=${site.url(host, 2379)} holdfast ctl get /probe`,
      );
    }
  }
  await site.retry(`holdfast pki rotate ${hosts}`);
}

export async function rotateCa(site: Site): Promise<void> {
  await site.sh("ca init && cat ca/cert.pem >>trusted.pem");
  await site.setUpClients();
  await site.sh("ca issue member", "cp ca/cert.pem trusted.new && mv trusted.new trusted.pem");
}

/** Moves to the cluster secret, or from it to `tls`. */
export async function changeTls(site: Site, tls: string | undefined): Promise<void> {
  const others = site.features.filter((name) => name !== site.tls);
  const withTls = (name: string | undefined) => (name === undefined ? others : [...others, name]);
  const old = tls === "secret" ? site.tls : tls;
  site.features = withTls(old);
  await site.restartAll("--cluster-secret-file=../secret --tls-transition");
  site.clientTls = tls;
  site.revoked = [];
  await site.setUpClients();
  if (tls === undefined) await site.retry("holdfast ctl member list | grep -c https | grep -qx 0");
  site.features = withTls(tls);
  await site.restartAll();
}

/** Every host loses its disk. */
async function loseAll(site: Site, safeWrites: number): Promise<void> {
  await site.sh(...site.hosts.map((host) => `host wipe h${host}`));
  await site.application.pause();
  site.application.mayHaveLost(safeWrites);
  site.token += 1;
}

export async function restoreSnapshot(site: Site): Promise<void> {
  const safeWrites = site.application.writes - 1;
  const endpoint = `ETCDCTL_ENDPOINTS=${site.url(site.hosts[0]!, 2379)}`;
  // The read makes sure that this member has applied the acknowledged writes.
  await site.sh(
    `${endpoint} holdfast ctl get /probe`,
    `${endpoint} holdfast ctl snapshot save snap.db`,
  );
  await loseAll(site, Math.max(0, safeWrites));
  for (const host of site.hosts) {
    const flags = `--data-dir h${host}/disk/data --bump-revision 1000000000 --mark-compacted`;
    await site.sh(`holdfast utl snapshot restore snap.db ${site.identityOf(host)} ${flags}`);
  }
  await site.start(site.hosts);
  await site.reconnectApplication();
}

/** Starts a cluster of one on the data that the command `prepare` makes, and adds the rest. */
async function rebuild(site: Site, first: number, prepare: () => string): Promise<void> {
  const rest = site.hosts.filter((host) => host !== first);
  site.hosts = [first];
  await site.sh(prepare());
  await site.start([first]);
  await site.setEndpoints();
  await site.reconnectApplication();
  for (const host of rest) {
    site.hosts = [...site.hosts, host].sort((a, b) => a - b);
    await join(site, host);
  }
}

export async function restoreBackups(site: Site): Promise<void> {
  await loseAll(site, site.safeWrites);
  const first = site.hosts[0]!;
  if (!has(site, "fleet")) {
    const restore = `holdfast utl snapshot restore ${site.backups} --data-dir h${first}/disk/data`;
    return await rebuild(site, first, () => `${restore} ${site.identityOf(first)}`);
  }
  const from = `--initial-restore-from=${has(site, "bucket") ? BUCKET : "../backups"}`;
  await site.start(
    site.hosts,
    `${bootstrapFlags(site)} ${from} --initial-restore-identity=../key.txt`,
  );
  await forgetBootstrap(site);
  await site.reconnectApplication();
}

/** All hosts but one are lost. */
export async function recover(site: Site, survivor: number): Promise<void> {
  const lost = site.hosts.filter((host) => host !== survivor);
  await site.sh(...lost.map((host) => `host wipe h${host}`));
  await site.application.pause();
  site.application.mayHaveLost(site.safeWrites);
  const command = `holdfast disaster recover h${survivor}/disk/data --yes`;
  if (!has(site, "fleet")) {
    await site.sh(`host stop h${survivor}`);
    return await rebuild(site, survivor, () => command);
  }
  await site.retry(`ip netns exec h${survivor} ${command}`);
  await site.start(lost);
  await site.reconnectApplication();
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
  if (has(site, "directory", "bucket")) {
    await site.retry(`holdfast utl backup verify ${site.backups} --to-revision ${revision}`);
    await compact(site, revision);
    from = ` ${site.backups}`;
  }
  await site.sh(
    `holdfast ctl undo /load/ --to-revision ${revision - 1} --only-deleted --yes${from}`,
  );
}

/** What the Helm chart's pods do: adds a user and changes root's password, then takes both back. */
export async function applyChartUsers(site: Site): Promise<void> {
  const apply = async (users: object, rootPassword: string): Promise<void> => {
    await site.sh(
      `echo '${JSON.stringify(users)}' >users/users.json`,
      `printf ${rootPassword} >users/root-password`,
    );
    await site.retry(`node ${ROOT}/deploy/helm/holdfast/files/apply-users.ts users`);
  };
  await site.sh(
    "mkdir -p users && printf report >users/report-password",
    "openssl genpkey -algorithm ed25519 -out users/token.key",
  );
  await site.restartAll("--auth-token=jwt,sign-method=EdDSA,priv-key=../users/token.key");
  await apply({ report: ["/report/"] }, "changed");
  await site.retry("ETCDCTL_USER=report:report holdfast ctl get /report/");
  await site.retry("ETCDCTL_USER=root:changed holdfast ctl user list");
  await apply({}, "root");
  await site.restartAll();
  await site.reconnectApplication();
}
