/** The mishaps that no table of the product yields. resources.ts and drift.ts have the others. */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { METHODS } from "../../support/harness/client.ts";
import type { Connection } from "./application.ts";
import { DOWN } from "./checks.ts";
import { BACKUPS, BUCKET, has } from "./features.ts";
import * as procedures from "./procedures.ts";
import { Violation } from "./shell.ts";
import type { Site } from "./site.ts";
import { type Step, type Steps, toleratesLoss, uses } from "./step.ts";

/** Sends requests as root until the store is full. A member short of memory asks to retry. */
async function flood(site: Site, what: string, send: (to: Connection, at: number) => unknown) {
  site.record(`# A client ${what}, until it is refused.`);
  using connection = site.connect(site.hosts[0]!);
  for (let at = 0; at < 400; at += 1) {
    const error = await Promise.try(send, connection, at).then(() => "", String);
    if (/space exceeded/.test(error)) return;
    if (error !== "") await sleep(500);
  }
}

/** Each change adds 100 kB to the audit log. */
export async function logLongLines(site: Site, count: number): Promise<void> {
  site.record(`# A client makes ${count} changes to a key of 100 kB.`);
  using connection = site.connect(site.hosts[0]!);
  for (let at = 0; at < count / 2; at += 1) {
    const key = "/long/".padEnd(100_000, "x");
    await connection.put(key);
    await connection.call(METHODS.deleteRange, { key: Buffer.from(key) });
  }
}

/** A test fills a disk by making it small first. */
export const OF_SMALL_DISK = ["quota-exceeds-disk", "disk-nearly-full"];

const BACKUP_CODES = ["backup-failing"] as const;
/** A request that hangs must time out first, and the location is listed only once a minute. */
const BACKUP_NOTICE = { codes: BACKUP_CODES, noticeSeconds: 180 };

export async function deleteBackups(site: Site, prefix: string): Promise<void> {
  if (!has(site, "bucket")) {
    return void (await site.retry(`rm -rf ${site.backupLocation}/${prefix}*`, /not empty/));
  }
  site.record(`# ${BUCKET}/${prefix}* is deleted.`);
  await site.bucket!.delete(`prod/${prefix}`);
}

function bucketFault(fault: Parameters<NonNullable<Site["bucket"]>["front"]["inject"]>[1]): Step {
  return {
    applies: uses("bucket"),
    async take(site) {
      site.record(`# Every request to the bucket meets ${JSON.stringify(fault)}.`);
      site.bucket!.front.inject(/./, fault, Infinity);
      const byHand = (): void => {
        site.record("# The bucket works again.");
        site.bucket!.front.heal();
      };
      return { ...BACKUP_NOTICE, byHand };
    },
  };
}

function proxyFault(mode: "resets" | "hangs"): Step {
  const set = (site: Site, next: typeof mode | "works"): void => {
    site.record(`# The proxy ${next}.`);
    site.bucket!.setProxy(next);
  };
  return {
    applies: uses("proxy"),
    async take(site) {
      set(site, mode);
      return { ...BACKUP_NOTICE, byHand: () => set(site, "works") };
    },
  };
}

export const REPAIRS_ITSELF = {
  excuse: "The member repairs itself, often between two checks.",
  codes: ["empty", "rejoining", "rolled-back"],
};

export const MISHAPS: Steps = {
  kill: {
    isForAll: true,
    async take(site, { host }) {
      await site.sh(`host kill h${host}`);
      const byHand = () => site.sh(`host start h${host}`);
      return {
        codes: DOWN,
        about: `h${host}`,
        byHand,
        ...(site.program === "current" && { victim: host }),
      };
    },
  },
  "lose-standby": {
    applies: uses("standby"),
    async take(site) {
      const host = site.standbys[0]!;
      await site.sh(`host wipe h${host}`);
      site.standbys = [];
      const byHand = () => procedures.addStandby(site);
      return { codes: ["standby-missing"], about: `h${host}`, victim: host, byHand };
    },
  },
  // The operator does nothing until the fleet has replaced the voter.
  "lose-voter": {
    weight: 2,
    applies: (setup) => toleratesLoss(setup) && has(setup, "standby"),
    variants: () => ["dead", "hung-disk"],
    async take(site, { host, variant }) {
      const disk = has(site, "wal-disk") ? "wal-disk" : "disk";
      const hang = `host fault h${host} "hung $PWD/h${host}/${disk}"`;
      await site.sh(variant === "dead" ? `host kill h${host}` : hang);
      const byHand = async (): Promise<void> => {
        const spared = site.endpoints(site.hosts.filter((other) => other !== host));
        await site.until(
          `${spared} holdfast ctl member list | grep -q 'h${site.standbys[0]},.*false'`,
        );
        site.hosts = [...site.hosts, ...site.standbys.splice(0)].sort((a, b) => a - b);
        await procedures.retire(site, host);
        await procedures.addStandby(site);
      };
      const codes = ["unreachable", "disk-unwritable"] as const;
      return {
        codes,
        also: ["standby-missing"],
        about: `h${host}`,
        victim: host,
        byHand,
        // A voter whose disk hangs must not count toward the failure tolerance.
        isWrong: ({ state, causedBy = -1 }, { findings, voters, failureTolerance }) =>
          state === "check-failed" &&
          findings?.[causedBy]?.state === "disk-unwritable" &&
          voters === 3 &&
          failureTolerance === 1,
      };
    },
  },
  // Other programs take most of the host's only core. Its files are in memory.
  "busy-cpu": {
    async take(site, { host }) {
      const core = "$(grep Cpus_allowed_list /proc/self/status | grep -oE '[0-9]+$')";
      const pid = `$(cat h${host}/pid)`;
      const spin = `taskset -c ${core} sh -c 'while :; do :; done' >/dev/null 2>&1 & echo $! >>busy`;
      await site.sh(
        `taskset -acp ${core} ${pid}`,
        `renice -n 5 -p $(ls /proc/${pid}/task)`,
        spin,
        spin,
        spin,
      );
      return {
        excuse: "Everything still works, only more slowly.",
        seconds: 35,
        isWrong: ({ state, member, parameters }) =>
          member === `h${host}` &&
          state === "slow-disk" &&
          (parameters?.["waitsFor"] ?? "disk") === "disk",
        byHand: () => site.sh("kill $(cat busy) && rm busy").then(() => site.restart(host)),
      };
    },
  },
  "restart-without-key": {
    applies: (setup) => has(setup, "fleet") && has(setup, "secret", "own-ca"),
    async take(site, { host }) {
      await site.sh(`rm h${host}/etc/secret h${host}/etc/key.pem`);
      await site.until(`holdfast health | grep -q 'h${host}:.*cannot restart'`);
      await site.sh("if holdfast ctl fleet restart; then exit 1; fi");
      const byHand = async (): Promise<void> => {
        await site.sh("host distribute");
        await site.until("! holdfast health | grep -q 'cannot restart'");
      };
      return {
        codes: ["fleet-restart-stopped"],
        also: ["secret-file-unusable", "tls-files-unusable"],
        about: `h${host}`,
        serving: site.hosts,
        byHand,
      };
    },
  },
  // A manifest or a unit names etcd again, and is then corrected.
  "start-etcd": {
    async take(site, { host }) {
      const sums = `find h${host}/disk/data -type f -exec cksum {} + | sort`;
      const etcd = `${site.provide("etcd")} --data-dir ${site.directories(host)}`;
      await site.sh(`host stop h${host}`);
      const before = await site.sh(sums);
      const said = await site.sh(`host run h${host} timeout 60 ${etcd} 2>&1 || true`);
      if (!/invalid database|db: is a directory/.test(said) || (await site.sh(sums)) !== before) {
        throw new Violation("etcd refuses the data, and changes nothing", said.slice(-2_000));
      }
      await site.start([host]);
    },
  },
  "crash-preferred": {
    applies: (setup) => toleratesLoss(setup) && has(setup, "priorities"),
    async take(site) {
      const host = site.hosts[0]!;
      for (let crashes = 0; crashes < 3; crashes += 1) {
        await site.until(
          `curl -s 10.0.0.${host}:2381/metrics | grep -q '^etcd_server_is_leader 1'`,
        );
        await site.sh(`host kill h${host}`);
        await site.ready(site.hosts[1]!);
        await site.start([host]);
      }
      return {
        excuse: "Its wait may end between two checks.",
        codes: ["preferred-leader-backoff"],
      };
    },
  },
  wipe: {
    applies: toleratesLoss,
    async take(site, { host }) {
      await site.sh(`host wipe h${host}`, `host start h${host}`);
      return REPAIRS_ITSELF;
    },
  },
  // A host boots once without its data volume.
  "remount-data": {
    applies: (setup) => toleratesLoss(setup) && !has(setup, "standby"),
    async take(site, { host }) {
      const [name, data] = [`h${host}`, `h${host}/disk/data`];
      await site.sh(
        `host stop ${name}`,
        `mv ${data} ${data}-hidden`,
        `host start ${name} may-exit`,
      );
      // A WAL that names no other voter is refused without its store, as in etcd.
      const hasExited = `! test -e ${name}/running`;
      await site.until(`{ ${hasExited} || curl -fs ${site.address(host)}:2381/readyz; }`);
      await site.sh(
        `${hasExited} || host stop ${name}`,
        `rm -rf ${data}`,
        `mv ${data}-hidden ${data}`,
        `host start ${name}`,
      );
      return REPAIRS_ITSELF;
    },
  },
  "wipe-but-wal": {
    applies: (setup) => toleratesLoss(setup) && has(setup, "wal-disk"),
    async take(site, { host }) {
      const name = `h${host}`;
      await site.sh(`host kill ${name}`, `rm -rf ${name}/disk/data`);
      const lines = Number(await site.until(`wc -l <${name}/log`));
      await site.sh(`host start ${name} may-exit`);
      // A WAL whose writes cannot be compared is moved only by an operator.
      const advice = `tail -n +${lines + 1} ${name}/log | grep -o 'move that WAL aside'`;
      const isBack = `curl -fs ${site.address(host)}:2381/readyz`;
      const standsBy = `tail -n +${lines + 1} ${name}/log | grep -q 'moved aside a WAL'`;
      if ((await site.until(`{ ${advice} || ${isBack} || ${standsBy}; }`)).includes("aside"))
        await site.sh(`host wipe ${name}`, `host start ${name}`);
      await site.sh(`rm -f ${name}/may-exit`);
      return { ...REPAIRS_ITSELF, codes: [...REPAIRS_ITSELF.codes, "store-repair"] };
    },
  },
  // All hosts start once before their WAL volumes are mounted.
  "hide-wals": {
    applies: uses("wal-disk"),
    async take(site) {
      const onAll = (line: (name: string, wal: string) => string) =>
        site.sh(...site.hosts.map((host) => line(`h${host}`, `h${host}/wal-disk/wal`)));
      await onAll((name, wal) => `host stop ${name}; mv ${wal} ${wal}-hidden`);
      await onAll((name) => `host start ${name} may-exit`);
      for (const host of site.hosts) await site.until(`! test -e h${host}/running`);
      await onAll((_, wal) => `rm -rf ${wal}; mv ${wal}-hidden ${wal}`);
      await site.start(site.hosts);
    },
  },
  // All hosts start once before their data volumes are mounted.
  "hide-data": {
    applies: (setup) => toleratesLoss(setup) && has(setup, "fleet") && has(setup, "wal-disk"),
    async take(site) {
      const onAll = (line: (name: string, data: string) => string) =>
        site.sh(...site.hosts.map((host) => line(`h${host}`, `h${host}/disk/data`)));
      await onAll((name, data) => `host stop ${name}; mv ${data} ${data}-hidden`);
      await onAll((name) => `host start ${name}`);
      for (const host of site.hosts) await site.until(`grep -q 'a WAL is left' h${host}/log`);
      await onAll((name, data) => `host stop ${name}; rm -rf ${data}; mv ${data}-hidden ${data}`);
      await site.start(site.hosts);
    },
  },
  // A clean-up script removes the files of a member that keeps running.
  "delete-data": {
    applies: toleratesLoss,
    async take(site, { host }) {
      await site.sh(`host may-exit h${host}`, `rm -rf h${host}/disk/data`);
      const byHand = () => site.sh(`host restart h${host}`);
      return {
        codes: ["data-directory-lost", "unreachable"],
        about: `h${host}`,
        victim: host,
        byHand,
      };
    },
  },
  "use-up-inodes": {
    async take(site, { host }) {
      const disk = `h${host}/disk`;
      await site.sh(
        `mount -o remount,nr_inodes=$(df --output=iused ${disk} | tail -n1 | xargs) ${disk}`,
      );
      const byHand = () => site.sh(`mount -o remount,nr_inodes=1m ${disk}`);
      return { codes: ["disk-unwritable"], about: `h${host}`, victim: host, byHand };
    },
  },
  "roll-back": {
    applies: toleratesLoss,
    async take(site, { host }) {
      await site.sh("rm -rf old", `host copy h${host} old`);
      await site.sleep(5);
      await site.sh(
        `host wipe h${host}`,
        `for each in old/*/*; do mv $each h${host}/\${each#old/}; done`,
      );
      await site.sh(`host start h${host}`);
      return REPAIRS_ITSELF;
    },
  },
  "cut-link": {
    applies: ({ members }) => members > 1,
    async take(site, { host, random }) {
      const ends = `h${host} h${random.pick(site.hosts.filter((other) => other !== host))}`;
      await site.sh(`host cut ${ends}`);
      const codes = ["peer-disconnected", "isolated", "no-quorum", "quorum-unknown"] as const;
      return { codes, byHand: () => site.sh(`host heal ${ends}`) };
    },
  },
  // A firewall rule for a new host names only some of the others.
  "cut-standby": {
    applies: (setup) => has(setup, "standby") && toleratesLoss(setup),
    async take(site) {
      const { leader } = await site.health();
      const standby = `h${site.standbys[0]}`;
      const followers = site.hosts.filter((host) => `h${host}` !== leader);
      const links = followers.map((host) => `${standby} h${host}`);
      await site.sh(...links.map((ends) => `host cut ${ends}`));
      const byHand = () => site.sh(...links.map((ends) => `host heal ${ends}`));
      return { codes: ["fleet-blocked"], about: standby, byHand };
    },
  },
  "fill-prefix": {
    applies: uses("quotas"),
    async take(site) {
      await site.sh(`holdfast ctl put /limited/full $(printf %0987d 0)`);
      const byHand = () => site.sh("holdfast ctl del /limited/ --prefix");
      return { codes: ["prefix-quota-full"], byHand };
    },
  },
  "fill-store": {
    applies: uses("storage-quota"),
    variants: () => ["plain", "compact-first"],
    async take(site, { variant }) {
      await flood(site, "overwrites a large value", (to) => to.put("/junk", randomBytes(500_000)));
      const byHand = async (): Promise<void> => {
        const revision = await procedures.remove(site, "/junk");
        if (variant === "compact-first") await procedures.compact(site, revision);
      };
      return { codes: ["quota-exceeded"], byHand };
    },
  },
  "fill-key-index": {
    applies: (setup) => has(setup, "memory-limit") && !has(setup, "storage-quota"),
    async take(site) {
      await flood(site, "creates long keys under /junk/", (to, at) => {
        const keyOf = (number: number) => Buffer.from(`/junk/${at}/${number}/`.padEnd(8_000, "k"));
        const success = Array.from({ length: 100 }, (_, n) => ({ put: { key: keyOf(n) } }));
        return to.call(METHODS.txn, { success });
      });
      site.hasLongKeysInLog = true;
      const byHand = () => site.sh("holdfast ctl del /junk/ --prefix");
      // A compaction keeps the keys that were deleted at its own revision.
      return {
        codes: ["key-index-full"],
        also: ["memory-nearly-used"],
        leaves: ["key-index-nearly-full"],
        byHand,
      };
    },
  },
  "leak-watches": {
    applies: uses("memory-limit"),
    async take(site, { host }) {
      site.record(`# A client opens watches with long keys at h${host}, and cancels none.`);
      const connection = site.connect(host);
      const stream = await connection.watch();
      const isRefused = () => stream.status !== undefined || stream.received.at(-1)?.canceled;
      for (let count = 1; count <= 20_000 && !isRefused(); count += 1) {
        stream.send({ create: { key: Buffer.from(`/${count}/`.padEnd(16_000, "x")) } });
        while (stream.received.length < count - 100 && !isRefused()) await sleep(10);
      }
      const byHand = (): void => {
        site.record("# That client stops.");
        stream.cancel();
        connection[Symbol.dispose]();
      };
      return { codes: ["client-memory-used-up", "memory-nearly-used"], byHand };
    },
  },
  "fill-disk": {
    async take(site, { host }) {
      const disk = `h${host}/disk`;
      await site.sh(
        `mount -o remount,size=$(($(df -m --output=used ${disk} | tail -1) + 128))M ${disk}`,
        `fallocate -l 112M ${disk}/junk`,
      );
      const byHand = () => site.sh(`rm ${disk}/junk && mount -o remount,size=8G ${disk}`);
      return { codes: ["disk-full"], also: OF_SMALL_DISK, about: `h${host}`, victim: host, byHand };
    },
  },
  "bucket-fails": bucketFault({ kind: "error", status: 403, code: "AccessDenied" }),
  "bucket-hangs": bucketFault({ kind: "hang" }),
  "proxy-resets": proxyFault("resets"),
  "proxy-hangs": proxyFault("hangs"),
  "lose-backups": {
    applies: uses(...BACKUPS),
    async take(site) {
      await deleteBackups(site, "");
      return { excuse: "A new snapshot may repair it between two checks.", codes: BACKUP_CODES };
    },
  },
  "cut-backup-file": {
    applies: uses("directory", "own-directories"),
    variants: () => ["empty", "half"],
    async take(site, { variant }) {
      const newest = `file=$(ls -t ${site.backupLocation}/*/*_r[0-9]* | head -1)`;
      const size = variant === "empty" ? "0" : "$(($(stat -c %s $file) / 2))";
      const file = await site.sh(`${newest} && truncate -s ${size} $file && printf $file`);
      const codes = [...BACKUP_CODES, "backup-file-truncated"] as const;
      return { ...BACKUP_NOTICE, codes, byHand: () => site.sh(`rm ${file}`) };
    },
  },
  "audit-reader-fails": {
    applies: uses("audit-pipe"),
    async take(site, { host }) {
      await site.sh(`kill $(cat h${host}/reader)`);
      return { codes: ["audit-log-failing"], byHand: () => site.sh(`host reader h${host}`) };
    },
  },
  "audit-reader-hangs": {
    applies: uses("audit-pipe"),
    async take(site, { host }) {
      await site.sh(`kill -STOP $(cat h${host}/reader)`);
      await logLongLines(site, 2);
      const byHand = () => site.sh(`kill -CONT $(cat h${host}/reader)`);
      return { codes: ["audit-log-failing"], byHand };
    },
  },
  "expire-certificate": {
    applies: uses("secret", "own-ca"),
    async take(site) {
      const reissue = async (seconds?: number): Promise<void> => {
        await site.application.pause();
        await site.issue("app", seconds);
        await site.sh("chown -R nobody app");
        await site.reconnectApplication();
      };
      await reissue(30);
      return { codes: ["client-certificate-expiring"], byHand: () => reissue() };
    },
  },
};
