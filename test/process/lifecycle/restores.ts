/** The manual's procedures after the loss of most hosts or all, for steps.ts. */
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { flagsOf, has } from "./features.ts";
import { command } from "./manual.ts";
import { bootstrapFlags, forgetBootstrap, join, joinAsReplica, remove } from "./procedures.ts";
import { Violation } from "./shell.ts";
import type { Site } from "./site.ts";

/** These hosts lose their disks, and the cluster is gone. */
async function loseAll(site: Site, safeWrites: number, hosts = site.machines): Promise<void> {
  await site.sh(...hosts.map((host) => `host wipe h${host}`));
  await site.application.pause();
  site.application.mayHaveLost(safeWrites);
  site.token += 1;
}

/** Without agents, a new cluster knows no replicas. The function adds them again, without data. */
function setReplicasAside(site: Site): () => Promise<void> {
  const replicas = has(site, "fleet") ? [] : site.replicas.splice(0);
  return async () => {
    for (const host of replicas) {
      await site.sh(`host wipe h${host}`);
      site.replicas.push(host);
      await joinAsReplica(site, host);
    }
  };
}

/** Runs a restore, which needs an empty directory again if it was killed. */
async function restore(site: Site, host: number, restoration: string): Promise<void> {
  await site.resumable(restoration, 1, `host wipe h${host}`);
}

/** An operator who is used to etcd restores one host as a cluster of one, for others to join. */
async function restoreAlone(site: Site, host: number, source: string): Promise<void> {
  const url = site.url(host, 2380);
  const restoration =
    `holdfast utl snapshot restore ${source} --data-dir ${site.directories(host)} ` +
    `--name h${host} --initial-cluster h${host}=${url} --initial-advertise-peer-urls ${url} ` +
    `--initial-cluster-token token-${site.token}`;
  await restore(site, host, restoration);
}

/** Returns how many of the application's writes the snapshot is sure to have. */
async function saveSnapshot(site: Site, host: number): Promise<number> {
  const safeWrites = site.application.writes - 1;
  const endpoint = site.endpoints([host]);
  // The read makes sure that this member has applied the acknowledged writes.
  await site.sh(
    `${endpoint} holdfast ctl get /probe`,
    `${endpoint} ${command("backup.md: Take a snapshot", "snapshot save")}`,
  );
  return Math.max(0, safeWrites);
}

/** One command on one host takes the running cluster back to a snapshot. */
export async function restoreCluster(site: Site): Promise<void> {
  const first = site.hosts[0]!;
  const safeWrites = await saveSnapshot(site, first);
  await site.application.pause();
  site.application.mayHaveLost(safeWrites);
  const restoration = command("recovery.md: Restore a backup", "--from snap.db");
  await site.sh(`host run h${first} ${restoration} h${first}/disk/data --yes`);
  for (const host of site.machines) await site.ready(host);
  await site.reconnectApplication();
}

/** A runbook from before the migration restores with etcd's tool. */
export async function restoreByEtcdutl(site: Site): Promise<void> {
  const read = `curl -s ${site.url(site.hosts[0]!, 2379)}/version | grep -o 'incarnation":"[^"]*'`;
  const before = await site.until(read);
  await restoreSnapshot(site, etcdBinaries().etcdutl);
  if ((await site.until(read)) !== before) return;
  throw new Violation("a restore begins a new incarnation", before);
}

export async function restoreSnapshot(site: Site, tool = "holdfast utl"): Promise<void> {
  const first = site.hosts[0]!;
  await loseAll(site, await saveSnapshot(site, first));
  const addReplicas = setReplicasAside(site);
  if (has(site, "fleet")) {
    await restoreAlone(site, first, "snap.db");
    await site.start([first]);
  } else {
    for (const host of site.hosts) {
      const restoration = command("recovery.md: Restore on every host", "restore", {
        "holdfast utl": tool,
        ...(tool !== "holdfast utl" && {
          "snap.db": "snap.db --bump-revision 1000000000 --mark-compacted",
        }),
        "--name m1": `--name h${host}`,
        "m1.etcd": site.directories(host),
        "m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380,m3=http://10.0.0.3:2380":
          site.initialCluster,
        "urls http://10.0.0.1:2380": `urls ${site.url(host, 2380)}`,
        "restored-1": `token-${site.token}`,
      });
      await restore(site, host, restoration);
    }
  }
  await site.start(site.machines);
  await site.reconnectApplication();
  await addReplicas();
}

/**
 * One host is restored with the peer URL `url` while the others run. It is fenced, and joins once
 * they are chosen.
 */
export async function restoreOneHost(
  site: Site,
  host: number,
  url = site.url(host, 2380),
): Promise<void> {
  const name = `h${host}`;
  const kept = site.hosts.find((other) => other !== host)!;
  await site.sh(
    `${site.endpoints([kept])} ${command("backup.md: Take a snapshot", "snapshot save")}`,
    `host wipe ${name}`,
  );
  const restoration = command("recovery.md: Restore on every host", "restore", {
    "--name m1": `--name ${name}`,
    "m1.etcd": site.directories(host),
    "m1=http://10.0.0.1:2380,m2=http://10.0.0.2:2380,m3=http://10.0.0.3:2380": `${name}=${url}`,
    "urls http://10.0.0.1:2380": `urls ${url}`,
  });
  await restore(site, host, restoration);
  await site.ready(kept);
  await site.sh(`host start ${name}`);
  await site.until(
    `curl -s ${site.address(host)}:2381/readyz | grep -q 'the old cluster still runs'`,
  );
  await takeBack(site, kept, [host]);
}

/** Starts a cluster of one on the data that is ready on `first`, and adds the rest. */
export async function rebuild(site: Site, first: number, add = join): Promise<void> {
  const addReplicas = setReplicasAside(site);
  const rest = site.hosts.filter((host) => host !== first);
  site.hosts = [first];
  await site.start([first]);
  await site.setEndpoints();
  await site.reconnectApplication();
  for (const host of rest) {
    site.hosts = [...site.hosts, host].sort((a, b) => a - b);
    await add(site, host);
  }
  await addReplicas();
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
  const lost = variant === "standby-runs" ? site.servers : site.machines;
  await loseAll(site, safeWrites, lost);
  if (!has(site, "fleet")) {
    await restoreAlone(site, first, site.backups);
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

export async function recoverByAgent(site: Site, survivor: number, section: string) {
  const recovery = command(section, "disaster");
  const onSurvivor = `host run h${survivor} ${recovery} ${site.directories(survivor)} --yes`;
  const isInterrupted = site.interruption !== undefined;
  await site.resumable(onSurvivor, 3).catch((error: Error) => {
    // The agent finishes a recovery without the command that began it.
    if (!isInterrupted || !/already running|has a leader/.test(error.message)) throw error;
  });
}

/** Waits until the returning hosts have joined, and discards their last writes if `health` asks. */
export async function takeBack(site: Site, survivor: number, hosts: readonly number[]) {
  const ask = `${site.endpoints([survivor])} holdfast`;
  const choose = `host run h${survivor} holdfast disaster ${site.directories(survivor)} --yes`;
  for (const host of hosts) {
    const hasJoined = has(site, "fleet")
      ? `ctl fleet status | grep -qE '^\\W*h${host} .*(leader|voter|replica|standby) .*healthy'`
      : `health | grep -qE '^h${host} +\\w+ +(leader|follower|replica) '`;
    const isAsked = `${ask} health | grep -qE 'has two timelines|different incarnations'`;
    await site.until(`{ ${isAsked} && ${choose}; ${ask} ${hasJoined}; }`);
  }
}

export async function recoverStopped(site: Site, survivor: number): Promise<void> {
  const own = { "/var/lib/holdfast": site.directories(survivor) };
  await site.resumable(command("recovery.md: Stopped members", "recover", own), 2);
}

/** The lost volumes were only not mounted. Their return costs the new cluster its quorum. */
async function returnOldDisks(site: Site, survivor: number, lost: readonly number[]) {
  await takeBack(site, survivor, lost);
  // They join as standbys, and their loss costs the quorum only once they vote.
  for (const host of lost) await site.ready(host);
  const names = lost.map((host) => `h${host}`);
  await site.sh(
    ...names.map((name) => `host wipe ${name}`),
    ...names.map((name) => `for v in disks-${name}/*; do mv $v/* ${name}/\${v##*/}; done`),
  );
  await site.until(`${site.endpoints([survivor])} holdfast health | grep -q unavailable`);
  await site.sh(...names.map((name) => `host start ${name}`));
  for (const name of names) await site.until(`grep -q 'no leader of that cluster' ${name}/log`);
  await recoverByAgent(site, survivor, "recovery.md: Quorum loss");
  await takeBack(site, survivor, lost);
}

/** The error of an empty host beside a recovered one. With flags to join, it is etcd's. */
function refusalFor(flags: string, survivorUrl: string): string {
  if (!flags.includes("cluster-state=existing")) return "runs the recovered";
  return flags.includes(survivorUrl) ? "member count is unequal" : "cannot fetch cluster info";
}

/** All hosts but one are lost. If they return, they have their old disks. */
export async function recover(site: Site, survivor: number, variant: string): Promise<void> {
  const isReturn = variant === "hosts-return";
  const lost = site.servers.filter((host) => host !== survivor);
  const keepsDisks = variant === "old-disks-return";
  if (keepsDisks) await site.sh(...lost.map((host) => `host copy h${host} disks-h${host}`));
  await site.sh(...lost.map((host) => `host ${isReturn ? "kill" : "wipe"} h${host}`));
  await site.application.pause();
  site.application.mayHaveLost(site.safeWrites);
  if (has(site, "fleet")) {
    await site.until(`${site.endpoints([survivor])} holdfast health | grep -q unavailable`);
    await recoverByAgent(site, survivor, "recovery.md: Quorum loss");
    for (const host of lost) await site.configure(host);
    await site.sh(...lost.map((host) => `host start h${host}`));
    if (isReturn) await takeBack(site, survivor, lost);
    if (keepsDisks) await returnOldDisks(site, survivor, lost);
    for (const host of lost) await site.ready(host);
    return await site.reconnectApplication();
  }
  await site.sh(`host stop h${survivor}`);
  await recoverStopped(site, survivor);
  if (variant === "empty-hosts-return") {
    await site.start([survivor]);
    await site.sh(...lost.map((host) => `host start h${host} may-exit`));
    for (const host of lost) {
      const flags = await site.sh(`cat h${host}/command`);
      await site.until(`grep -q '${refusalFor(flags, site.url(survivor, 2380))}' h${host}/log`);
    }
    await site.sh(`host stop h${survivor}`, ...lost.map((host) => `host wipe h${host}`));
  }
  if (!isReturn) return await rebuild(site, survivor);

  await site.start([survivor]);
  await site.sh(...lost.map((host) => `host start h${host}`));
  await takeBack(site, survivor, lost);
  await site.reconnectApplication();
}
