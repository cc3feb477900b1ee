/** What an operator does to a cluster, and what happens to it. The checks follow every step. */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import type { Prng } from "#base";
import type { Finding } from "#runbook";
import { METHODS } from "../harness/client.ts";
import type { Connection } from "./application.ts";
import { type Mishap, NO_ENDPOINT } from "./checks.ts";
import {
  BUCKET,
  FEATURES,
  has,
  isPossible,
  LOG_PERIOD_SECONDS,
  PROGRAMS,
  type Setup,
  toggled,
} from "./features.ts";
import * as manual from "./procedures.ts";
import { restoredRevision } from "./promises.ts";
import { type Site, Violation } from "./site.ts";

export interface Step {
  /** It also applies to etcd and to earlier releases, whose other faults are not under test. */
  readonly isForAll?: boolean;
  readonly applies?: (setup: Setup) => boolean;
  /** The step has these variants for a cluster, as in `turn-on=auth`. It needs at least one. */
  readonly variants?: (setup: Setup) => readonly string[];
  /** `host` is a random one of the cluster's. */
  readonly take: (
    site: Site,
    chosen: { host: number; variant: string; random: Prng },
  ) => Promise<Mishap | void>;
}

const uses =
  (...features: string[]) =>
  (setup: Setup): boolean =>
    has(setup, ...features);
const toleratesLoss = ({ members }: Setup): boolean => members >= 3;

/** The features that can be turned on, or off. */
const switchable = (isOn: boolean) => (setup: Setup) =>
  Object.keys(FEATURES).filter(
    (name) =>
      !FEATURES[name]!.isBasic && has(setup, name) === isOn && isPossible(toggled(setup, name)),
  );
const toggle: Step["take"] = (site, { variant }) =>
  manual.changeFeatures(site, toggled(manual.setupOf(site), variant).features);

const PROCEDURES: Readonly<Record<string, Step>> = {
  migrate: {
    isForAll: true,
    applies: ({ program }) => program === "etcd",
    take: (site) => manual.changeProgram(site, "current"),
  },
  "go-back": {
    applies: (setup) => isPossible({ ...setup, program: "etcd" }),
    take: (site) => manual.changeProgram(site, "etcd"),
  },
  upgrade: {
    isForAll: true,
    applies: ({ program }) => program !== "etcd" && program !== "current",
    take: (site) => manual.changeProgram(site, "current"),
  },
  downgrade: {
    variants: (setup) =>
      PROGRAMS.slice(1, -1).filter((program) => isPossible({ ...setup, program })),
    take: (site, { variant }) => manual.changeProgram(site, variant as Setup["program"]),
  },
  restart: {
    applies: (setup) => toleratesLoss(setup) || has(setup, "fleet"),
    take: manual.restartByCommand,
  },
  replace: {
    isForAll: true,
    applies: (setup) => toleratesLoss(setup) || has(setup, "fleet"),
    take: (site, { host }) => manual.replace(site, host),
  },
  grow: { isForAll: true, applies: ({ members }) => members < 5, take: manual.grow },
  shrink: {
    applies: ({ members }) => members > 1,
    take: (site, { host }) => manual.shrink(site, host),
  },
  adopt: {
    applies: (setup) => !has(setup, "fleet"),
    async take(site) {
      site.features = [...site.features, "fleet"];
      await site.restartAll();
    },
  },
  "turn-on": { variants: switchable(false), take: toggle },
  "turn-off": { variants: switchable(true), take: toggle },
  "change-tls": {
    variants: (setup) =>
      has(setup, "server-certificate")
        ? []
        : has(setup, "secret")
          ? ["none", "own-ca"]
          : ["secret"],
    take: (site, { variant }) => manual.changeTls(site, variant === "none" ? undefined : variant),
  },
  "chart-users": { applies: uses("auth"), take: manual.applyChartUsers },
  "rotate-secret": { applies: uses("secret"), take: manual.rotateSecret },
  "rotate-ca": { applies: uses("own-ca"), take: manual.rotateCa },
  "renew-certificate": {
    applies: uses("secret", "own-ca"),
    async take(site) {
      await site.application.pause();
      await site.issue("app");
      await site.reconnectApplication();
    },
  },
  revoke: {
    applies: uses("secret", "own-ca"),
    async take(site, { host }) {
      const name = `former-${site.revoked.length}`;
      await site.issue(name);
      const files = `ETCDCTL_CERT=${name}/cert.pem ETCDCTL_KEY=${name}/key.pem`;
      await site.sh(`${files} ETCDCTL_ENDPOINTS=${site.url(host, 2379)} holdfast ctl get /probe`);
      const bySecret = `holdfast pki revoke --cert ${name}/cert.pem ${manual.PKI}`;
      await site.sh(has(site, "secret") ? bySecret : `ca revoke ${name}`);
      site.revoked.push(name);
    },
  },
  "fill-audit-log": { applies: uses("audit-file"), take: (site) => logLongLines(site, 12) },
  logrotate: {
    applies: uses("audit-file"),
    async take(site, { host }) {
      const log = `h${host}/audit/audit.log`;
      await site.sh(
        `mv ${log} ${log}.1 && install -m 0640 -g 4 /dev/null ${log}`,
        `kill -HUP $(cat h${host}/pid)`,
      );
    },
  },
  undo: { take: manual.undo },
  "restore-snapshot": { take: manual.restoreSnapshot },
  "restore-backups": { applies: uses("directory", "bucket"), take: manual.restoreBackups },
  "restore-full-store": {
    applies: (setup) => has(setup, "compression") && has(setup, "storage-quota"),
    async take(site) {
      site.record("# A client stores documents that fit the storage quota only when compressed.");
      using connection = site.connect(site.hosts[0]!);
      for (let at = 0; at < 200; at += 1) {
        await connection.put(`/documents/${at}`, `line of document ${at}\n`.repeat(2_500));
        // The quota counts the writes of the last few seconds at their full size.
        if (at % 50 === 49) await sleep(10_000);
      }
      await manual.restoreSnapshot(site);
      const byHand = async () => manual.compact(site, await manual.remove(site, "/documents/"));
      return { codes: [], byHand };
    },
  },
  recover: {
    applies: ({ members }) => members > 1,
    take: (site, { host }) => manual.recover(site, host),
  },
};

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
async function logLongLines(site: Site, count: number): Promise<void> {
  site.record(`# A client makes ${count} changes to a key of 100 kB.`);
  using connection = site.connect(site.hosts[0]!);
  for (let at = 0; at < count / 2; at += 1) {
    const key = "/long/".padEnd(100_000, "x");
    await connection.put(key);
    await connection.call(METHODS.deleteRange, { key: Buffer.from(key) });
  }
}

const BACKUP_CODES = ["backup-failing"];
/** How a finding names the directories of one history, without the final "*". */
const BACKUP_DIRECTORIES = /[0-9a-f]{16}[\w.]*-/g;

async function deleteBackups(site: Site, prefix: string): Promise<void> {
  if (has(site, "directory")) return void (await site.retry(`rm -rf backups/${prefix}*`));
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
      return { codes: BACKUP_CODES, byHand };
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
      return { codes: BACKUP_CODES, byHand: () => set(site, "works") };
    },
  };
}

const REPAIRS_ITSELF = ["empty", "rejoining", "rolled-back"];

const MISHAPS: Readonly<Record<string, Step>> = {
  kill: {
    isForAll: true,
    async take(site, { host }) {
      await site.sh(`host kill h${host}`);
      return {
        codes: ["unreachable", NO_ENDPOINT],
        byHand: () => site.sh(`host start h${host}`),
      };
    },
  },
  // A manifest or a unit names etcd again, and is then corrected.
  "start-etcd": {
    async take(site, { host }) {
      const sums = `find h${host}/disk/data -type f -exec cksum {} + | sort`;
      const etcd = `${site.provide("etcd")} --data-dir h${host}/disk/data`;
      await site.sh(`host stop h${host}`);
      const before = await site.sh(sums);
      const said = await site.sh(`ip netns exec h${host} timeout 60 ${etcd} 2>&1 || true`);
      if (!said.includes("db: is a directory") || (await site.sh(sums)) !== before) {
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
        await site.retry(
          `curl -s 10.0.0.${host}:2381/metrics | grep -q '^etcd_server_is_leader 1'`,
        );
        await site.sh(`host kill h${host}`);
        await site.ready(site.hosts[1]!);
        await site.start([host]);
      }
      return { codes: ["preferred-leader-backoff"] };
    },
  },
  wipe: {
    applies: toleratesLoss,
    async take(site, { host }) {
      await site.sh(`host wipe h${host}`, `host start h${host}`);
      return { codes: REPAIRS_ITSELF };
    },
  },
  // A clean-up script removes the files of a member that keeps running.
  "delete-data": {
    applies: toleratesLoss,
    async take(site, { host }) {
      await site.sh(`host may-exit h${host}`, `rm -rf h${host}/disk/data`);
      const byHand = () => site.sh(`host restart h${host}`);
      return { codes: ["data-directory-lost"], seconds: 30, byHand };
    },
  },
  "use-up-inodes": {
    async take(site, { host }) {
      const disk = `h${host}/disk`;
      await site.sh(
        `mount -o remount,nr_inodes=$(df --output=iused ${disk} | tail -n1 | xargs) ${disk}`,
      );
      const byHand = () => site.sh(`mount -o remount,nr_inodes=1m ${disk}`);
      return { codes: ["disk-unwritable"], seconds: 40, byHand };
    },
  },
  // One host is started from an older file.
  "drift-flag": {
    applies: ({ members }) => members > 1,
    async take(site, { host }) {
      const restart = async (more?: string): Promise<void> => {
        await site.sh(`host stop h${host}`);
        await site.start([host], more);
      };
      await restart("--max-txn-ops=200");
      return { codes: ["settings-changing"], seconds: 30, byHand: () => restart() };
    },
  },
  "roll-back": {
    applies: toleratesLoss,
    async take(site, { host }) {
      await site.sh(`host copy h${host} h${host}/disk/old`);
      await site.sleep(5);
      await site.sh(`host wipe h${host}`, `mv h${host}/disk/old h${host}/disk/data`);
      await site.sh(`host start h${host}`);
      return { codes: REPAIRS_ITSELF };
    },
  },
  // A copy of every machine is started for a test, on a network from which it reaches the backups.
  clone: {
    applies: ({ members }) => members <= 3,
    async take(site) {
      const each = (command: string) => site.hosts.map((host) => `host ${command}h${host}`);
      const pids = `$(cat ${site.hosts.map((host) => `h${host}/pid`).join(" ")})`;
      await site.sh(`kill -STOP ${pids}`, ...each("clone "), `kill -CONT ${pids}`);
      // The cluster moves on and falls idle, so that the copy writes the newest backups.
      await site.application.pause();
      await site.sh("holdfast ctl put /probe ''");
      await site.sleep(LOG_PERIOD_SECONDS + 2);
      await site.sh(...each("start clone-"));
      const keys = "{ echo; seq -f 'put /load/test-%g test' 100; printf '\\n\\n'; }";
      await site.retry(`${keys} | ip netns exec clones holdfast ctl txn`);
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
      return { codes: ["backup-diverged"], byHand };
    },
  },
  // The copy has another address, and is refused or exits by itself.
  "clone-member": {
    applies: (setup) => toleratesLoss(setup) && !has(setup, "fleet"),
    async take(site, { host }) {
      const spare = await site.addHost();
      site.hosts.pop();
      const moved = `s/\\(listen-[a-z-]*=[a-z]*:..10.0.0.\\)${host}:/\\1${spare}:/g`;
      await site.sh(
        `host copy h${host} h${spare}/disk/data && host install h${spare} holdfast`,
        `sed '${moved}' h${host}/command >h${spare}/command`,
        `host start h${spare} && host may-exit h${spare}`,
      );
      return { codes: [], seconds: 20, byHand: () => site.sh(`host wipe h${spare}`) };
    },
  },
  "cut-link": {
    applies: ({ members }) => members > 1,
    async take(site, { host, random }) {
      const ends = `h${host} h${random.pick(site.hosts.filter((other) => other !== host))}`;
      await site.sh(`host cut ${ends}`);
      const codes = ["peer-disconnected", "isolated", "no-quorum", "preferred-leader-disconnected"];
      return { codes, seconds: 30, byHand: () => site.sh(`host heal ${ends}`) };
    },
  },
  "fill-prefix": {
    applies: uses("quotas"),
    async take(site) {
      await site.sh(`holdfast ctl put /limited/full $(printf %0987d 0)`);
      const byHand = () => site.sh("holdfast ctl del /limited/ --prefix");
      return { codes: ["prefix-quota-full"], seconds: 30, byHand };
    },
  },
  "fill-store": {
    applies: uses("storage-quota"),
    variants: () => ["plain", "compact-first"],
    async take(site, { variant }) {
      await flood(site, "overwrites a large value", (to) => to.put("/junk", randomBytes(500_000)));
      const byHand = async (): Promise<void> => {
        const revision = await manual.remove(site, "/junk");
        if (variant === "compact-first") await manual.compact(site, revision);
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
      const byHand = () => site.sh("holdfast ctl del /junk/ --prefix");
      return { codes: ["key-index-full"], byHand };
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
      return { codes: ["client-memory-used-up", "memory-nearly-used"], seconds: 5, byHand };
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
      return { codes: ["disk-full"], seconds: 30, byHand };
    },
  },
  "bucket-fails": bucketFault({ kind: "error", status: 403, code: "AccessDenied" }),
  "bucket-hangs": bucketFault({ kind: "hang" }),
  "proxy-resets": proxyFault("resets"),
  "proxy-hangs": proxyFault("hangs"),
  "lose-backups": {
    applies: uses("directory", "bucket"),
    async take(site) {
      await deleteBackups(site, "");
      return { codes: BACKUP_CODES };
    },
  },
  "empty-backup-file": {
    applies: uses("directory"),
    async take(site) {
      await site.sh('truncate -s 0 "$(ls -t backups/*/*_r[0-9]* | head -1)"');
      return { codes: BACKUP_CODES };
    },
  },
  "lose-audit-directory": {
    applies: uses("audit-file"),
    async take(site, { host }) {
      const directory = `h${host}/audit`;
      await site.sh(`rm -r ${directory}`);
      const create = "mkdir new && install -m 0640 -g 4 /dev/null new/audit.log";
      const byHand = () => site.sh(`${create} && mv -T new ${directory}`);
      return { codes: ["audit-log-failing"], byHand };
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
      return { codes: ["client-certificate-expiring"], seconds: 35, byHand: () => reissue() };
    },
  },
};

export const STEPS: Readonly<Record<string, Step>> = { ...PROCEDURES, ...MISHAPS };

/** The steps that can be taken now, each as NAME or NAME=VARIANT. */
export function possibleSteps(setup: Setup): string[] {
  return Object.entries(STEPS).flatMap(([name, { isForAll, applies, variants }]) => {
    if ((setup.program !== "current" && !isForAll) || applies?.(setup) === false) return [];
    return variants?.(setup).map((variant) => `${name}=${variant}`) ?? [name];
  });
}
