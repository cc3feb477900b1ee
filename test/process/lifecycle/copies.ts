/** Copies of a host or of the whole cluster run beside the original, and must not hurt it. */
import type { Finding } from "#runbook";
import type { Mishap } from "./checks.ts";
import { DEAD_AFTER_SECONDS, has, LOG_PERIOD_SECONDS } from "./features.ts";
import { deleteBackups } from "./mishaps.ts";
import { addStandby } from "./procedures.ts";
import { restoredRevision } from "./promises.ts";
import { recoverByAgent } from "./restores.ts";
import { Violation } from "./shell.ts";
import type { Site } from "./site.ts";
import { hasPeers, type Steps, toleratesLoss } from "./step.ts";

/** How a finding names the directories of one timeline, without the final "*". */
const BACKUP_DIRECTORIES = /[0-9a-f]{16}[\w.]*-/g;
/** The manual demands this of every copy. */
const NO_BACKUPS = "--backup-location= --backup-encrypt-to=";

/**
 * Copies the hosts' disks to new machines, and starts this program there. The copies' flags name
 * each other in place of their originals. Returns the new machines.
 */
async function startCopies(site: Site, originals: readonly number[], changes: string) {
  const copies = new Map<number, number>();
  for (const host of originals) copies.set(host, await site.addMachine());
  for (const [host, copy] of copies) await site.sh(`host copy h${host} h${copy}`);
  const ADDRESS = /(?<=10\.0\.0\.)\d+|(?<=h)\d+(?=\.test)/g;
  for (const [host, copy] of copies) {
    const command = await site.commandOf(
      host,
      `${NO_BACKUPS} ${changes.replace("%h", `h${copy}`)}`,
    );
    await site.sh(
      `host install h${copy} holdfast`,
      `host configure h${copy} ${command.replace(ADDRESS, (n) => `${copies.get(Number(n)) ?? n}`)}`,
      `host start h${copy} may-exit`,
    );
  }
  return [...copies.values()];
}

/** Writes through the copies, and removes them. The checks then find what reached the original. */
async function removeCopies(site: Site, copies: readonly number[]): Promise<void> {
  const list = has(site, "fleet") ? "fleet status" : "member list";
  const rows = (await site.until(`holdfast ctl ${list}`)).split("\n");
  const joined = rows.filter(
    (row) =>
      /\b(started|leader|voter|learner|replica|standby)\b/.test(row) &&
      copies.some((copy) => row.includes(`//${site.address(copy)}:2380`)),
  );
  if (joined.length > 0) throw new Violation("a copy stays out of its original", joined.join("\n"));
  const put = "holdfast ctl put /load/copy test --dial-timeout 2s --command-timeout 5s";
  const env = "env -u ETCDCTL_COMMAND_TIMEOUT -u ETCDCTL_DIAL_TIMEOUT";
  await site.sh(`${site.endpoints(copies)} ${env} ${put} || true`);
  await site.sh(...copies.map((copy) => `host wipe h${copy}`));
}

function besideTheCluster(site: Site, copies: readonly number[]): Mishap {
  const excuse = "A copy exits or stays out of service, and is no part of the cluster.";
  return {
    excuse,
    codes: ["duplicate-member"],
    seconds: 20,
    serving: site.servers,
    byHand: () => removeCopies(site, copies),
  };
}

export const COPIES: Steps = {
  // A machine is cloned with its flags, and gets another address. An etcd host's copy is migrated.
  "copy-host": {
    isForAll: true,
    applies: (setup) =>
      /etcd|current/.test(setup.program) && (toleratesLoss(setup) || has(setup, "fleet")),
    async take(site, { random }) {
      const copies = await startCopies(site, [random.pick(site.servers)], "");
      // The copy of a fleet's only host finds nobody in --join but itself.
      if (!has(site, "fleet") || !hasPeers(site)) return besideTheCluster(site, copies);
      return {
        codes: ["fleet-host-conflict"],
        serving: site.hosts,
        byHand: () => site.sh(`host wipe h${copies[0]}`),
      };
    },
  },
  // All volumes are restored into a staging environment, on the same network.
  "copy-cluster": {
    isForAll: true,
    weight: 2,
    applies: ({ program, members }) => /etcd|current/.test(program) && members <= 3,
    variants: (setup) => [
      "all-up",
      ...(has(setup, "fleet") && toleratesLoss(setup) ? ["voter-down"] : []),
    ],
    async take(site, { host, variant }) {
      const addresses = site.hosts.map((each) => site.address(each));
      const join = `--host-id=%h --initial-cluster= --join=${addresses.join()}`;
      const copies = await startCopies(site, site.servers, has(site, "fleet") ? join : "");
      if (variant === "all-up") return besideTheCluster(site, copies);
      await site.sleep(10);
      await site.sh(`host kill h${host}`);
      await site.sleep(DEAD_AFTER_SECONDS + 15);
      await removeCopies(site, copies);
      await site.sh(`host start h${host}`);
    },
  },
  // A drill: a voter's disk is recovered on a former standby, whose address the fleet still polls.
  "recover-copy": {
    applies: (setup) => has(setup, "standby") && toleratesLoss(setup),
    variants: () => ["with-agent", "same-flags", "stopped"],
    async take(site, { host, variant }) {
      const spare = site.standbys.shift()!;
      const links = site.servers.map((other) => `h${spare} h${other}`);
      const own =
        variant === "same-flags" ? "" : `--initial-cluster= --join=${site.address(spare)}`;
      await site.sh(
        `host wipe h${spare}`,
        `holdfast ctl fleet drain h${spare}`,
        `host copy h${host} h${spare}`,
        ...links.map((ends) => `host cut ${ends}`),
        `host configure h${spare} ${await site.commandOf(spare, `${NO_BACKUPS} ${own}`)}`,
      );
      const recover = `host run h${spare} holdfast disaster recover ${site.directories(spare)} --yes`;
      if (variant === "stopped") await site.sh(recover);
      await site.sh(`host start h${spare}`);
      if (variant !== "stopped") {
        await site.until(
          `curl -fs http://${site.address(spare)}:2381/fleet/status | grep -q memberId`,
        );
        await site.sh(recover);
      }
      await site.sh(...links.map((ends) => `host heal ${ends}`));
      const byHand = async (): Promise<void> => {
        await site.sh(`host wipe h${spare}`);
        await addStandby(site);
      };
      return { codes: ["fleet-host-conflict"], seconds: 10, serving: site.hosts, byHand };
    },
  },
  // Velero and other tools take the snapshots of the volumes one after another.
  "roll-back-all": {
    applies: (setup) => setup.members === 3 && !has(setup, "witness"),
    async take(site) {
      // A member that is copied later knows of writes that the leader has acknowledged since.
      const { leader } = await site.health();
      const [first, ...later] = site.hosts.filter((host) => `h${host}` !== leader);
      const order = [first!, Number(leader!.slice(1)), ...later];
      await site.sh("rm -rf old*");
      for (const host of order) {
        await site.sh(`host copy h${host} old${host}`);
        await site.sleep(4);
      }
      await site.application.pause();
      site.application.mayHaveLost(site.safeWrites);
      await site.sh(...site.servers.map((host) => `host kill h${host}`));
      for (const host of order) {
        const move = `for each in old${host}/*/*; do mv $each h${host}/\${each#old${host}/}; done`;
        await site.sh(`host wipe h${host}`, move);
      }
      await site.sh(...site.servers.map((host) => `host start h${host}`));
      const byHand = async (): Promise<void> => {
        await recoverByAgent(site, order.at(-1)!, "recovery.md: Quorum loss");
        await site.reconnectApplication();
      };
      return { codes: ["rolled-back-no-quorum"], byHand };
    },
  },
  // A copy of every machine is started for a test, on a network from which it reaches the backups.
  clone: {
    applies: ({ members }) => members <= 3,
    async take(site) {
      const each = (command: string) => site.servers.map((host) => `host ${command}h${host}`);
      const pids = `$(cat ${site.servers.map((host) => `h${host}/pid`).join(" ")})`;
      await site.sh(`kill -STOP ${pids}`, ...each("clone "), `kill -CONT ${pids}`);
      // The cluster moves on and falls idle, so that the copy writes the newest backups.
      await site.application.pause();
      await site.sh("holdfast ctl put /probe ''");
      await site.sleep(LOG_PERIOD_SECONDS + 2);
      await site.sh(...each("start clone-"));
      const keys = "{ echo; seq -f 'put /load/test-%g test' 100; printf '\\n\\n'; }";
      await site.until("host run clones holdfast ctl get /probe");
      await site.sh(`${keys} | host run clones holdfast ctl txn`);
      await site.sleep(3 * LOG_PERIOD_SECONDS);
      await site.sh(...each("wipe clone-"));
      if (has(site, "directory", "bucket")) {
        // A restore may refuse to choose between the two.
        await restoredRevision(site).catch((error: unknown) => {
          if (error instanceof Violation) throw error;
        });
      }
      await site.reconnectApplication();
      // The finding names the directories that the copy has written.
      const byHand = async (findings: readonly Finding[]): Promise<void> => {
        const named = findings.flatMap(({ action }) => action.match(BACKUP_DIRECTORIES) ?? []);
        for (const prefix of new Set(named)) await deleteBackups(site, prefix);
      };
      if (!has(site, "directory", "bucket")) return { excuse: "The two share nothing." };
      return { codes: ["backup-diverged"], noticeSeconds: 180, byHand };
    },
  },
};
