/** What an operator does to a cluster, and what happens to it. The checks follow every step. */
import { setTimeout as sleep } from "node:timers/promises";
import type { Prng } from "#base";
import { type Mishap, staysGreen } from "./checks.ts";
import { COPIES } from "./copies.ts";
import { DRIFT } from "./drift.ts";
import { BACKUPS, FEATURES, has, isPossible, PROGRAMS, type Setup, toggled } from "./features.ts";
import { logLongLines, MISHAPS } from "./mishaps.ts";
import { MIXED_MIGRATION } from "./mixed.ts";
import { unnoticed } from "./planned-work.ts";
import * as procedures from "./procedures.ts";
import { REPLICA_MISHAPS } from "./replica-mishaps.ts";
import { FAILED_MIGRATION, RESOURCES } from "./resources.ts";
import {
  recover,
  restoreBackups,
  restoreByEtcdutl,
  restoreCluster,
  restoreOneHost,
  restoreSnapshot,
} from "./restores.ts";
import type { Site } from "./site.ts";
import { type Step, type Steps, toleratesLoss, uses } from "./step.ts";
import { changeTls, revoke, rotateCa, rotateSecret } from "./tls-procedures.ts";
import { TWO_SITES } from "./two-sites.ts";

async function openTunnel(site: Site, host: number): Promise<void> {
  await site.sh(`host tunnel h${host} # health now runs on the laptop`);
  site.tunnel = host;
}

/** The features that can be turned on, or off. */
const switchable = (isOn: boolean) => (setup: Setup) =>
  Object.keys(FEATURES).filter(
    (name) =>
      !FEATURES[name]!.isBasic && has(setup, name) === isOn && isPossible(toggled(setup, name)),
  );
const toggle: Step["take"] = (site, { variant }) =>
  procedures.changeFeatures(site, toggled(procedures.setupOf(site), variant).features);

const PROCEDURES: Steps = {
  rest: {
    variants: () => ["direct", "tunnel"],
    async take(site, { host, variant }) {
      if (variant === "tunnel") await openTunnel(site, host);
      await staysGreen(site, 20);
      site.tunnel = undefined;
    },
  },
  migrate: {
    isForAll: true,
    applies: ({ program }) => program === "etcd",
    take: (site) => procedures.changeProgram(site, "current"),
  },
  "failed-migration": FAILED_MIGRATION,
  "mixed-migration": MIXED_MIGRATION,
  "go-back": {
    applies: (setup) => isPossible({ ...setup, program: "etcd" }),
    take: (site) => procedures.changeProgram(site, "etcd"),
  },
  upgrade: {
    isForAll: true,
    applies: ({ program }) => program !== "etcd" && program !== "current",
    take: (site) => procedures.changeProgram(site, "current"),
  },
  downgrade: {
    variants: (setup) =>
      PROGRAMS.slice(1, -1).filter((program) => isPossible({ ...setup, program })),
    take: (site, { variant }) => procedures.changeProgram(site, variant as Setup["program"]),
  },
  restart: {
    applies: procedures.canRestartByCommand,
    take: procedures.restartByCommand,
  },
  replace: {
    isForAll: true,
    applies: (setup) => toleratesLoss(setup) || has(setup, "fleet"),
    take: (site, { host }) => procedures.replace(site, host),
  },
  grow: { isForAll: true, applies: ({ members }) => members < 5, take: procedures.grow },
  shrink: {
    applies: ({ members }) => members > 1,
    take: (site, { host }) => procedures.shrink(site, host),
  },
  adopt: {
    applies: (setup) => !has(setup, "fleet"),
    async take(site) {
      [site.features, site.isAdopted] = [[...site.features, "fleet"], true];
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
    take: (site, { variant }) => changeTls(site, variant === "none" ? undefined : variant),
  },
  "chart-users": { applies: uses("auth"), take: procedures.applyChartUsers },
  "rotate-secret": { applies: uses("secret"), take: rotateSecret },
  "rotate-ca": { applies: uses("own-ca"), take: rotateCa },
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
      await revoke(site, host);
      await site.sh("host distribute");
    },
  },
  "fill-audit-log": { applies: uses("audit-file"), take: (site) => logLongLines(site, 12) },
  logrotate: {
    applies: uses("audit-file"),
    async take(site, { host }) {
      const log = `h${host}/audit/audit.log`;
      await site.sh(
        `mv ${log} ${log}.1 && install -m 0640 -o $(cat user) -g 4 /dev/null ${log}`,
        `kill -HUP $(cat h${host}/pid)`,
      );
    },
  },
  undo: { take: procedures.undo },
  "restore-cluster": { applies: ({ program }) => program === "current", take: restoreCluster },
  "restore-snapshot": { take: (site) => restoreSnapshot(site) },
  "restore-one-host": {
    applies: (setup) => toleratesLoss(setup) && !has(setup, "standby"),
    take: (site, { host }) => restoreOneHost(site, host),
  },
  "restore-at-loopback": {
    applies: (setup) => toleratesLoss(setup) && !has(setup, "standby"),
    take: (site, { host }) =>
      restoreOneHost(site, host, `http${site.tls ? "s" : ""}://127.0.0.1:2380`),
  },
  "restore-by-etcdutl": {
    applies: (setup) => !has(setup, "fleet", "own-ca", "secret", "non-root", "quotas", "http-port"),
    take: restoreByEtcdutl,
  },
  "restore-backups": {
    weight: 2,
    applies: uses(...BACKUPS),
    variants: (setup) => [
      "plain",
      ...(has(setup, "standby") ? ["standby-runs"] : []),
      ...(has(setup, "fleet") && has(setup, "own-directories") && toleratesLoss(setup)
        ? ["stale-host"]
        : []),
    ],
    take: (site, { variant }) => restoreBackups(site, variant),
  },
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
      await restoreSnapshot(site);
      const byHand = async () =>
        procedures.compact(site, await procedures.remove(site, "/documents/"));
      return { excuse: "The store fits its quota.", byHand };
    },
  },
  recover: {
    applies: ({ members }) => members > 1,
    variants: (setup) => [
      "plain",
      ...(toleratesLoss(setup) ? ["hosts-return"] : []),
      ...(has(setup, "fleet") ? [] : ["empty-hosts-return"]),
      ...(toleratesLoss(setup) && has(setup, "fleet") && !has(setup, "standby", "replicas")
        ? ["old-disks-return"]
        : []),
    ],
    take: (site, { host, variant }) => recover(site, host, variant),
  },
};

/** The procedures with a command that `Site.resumable` can kill. */
const RESUMABLE =
  "migrate go-back restart replace undo restore-snapshot recover switchover lose-site".split(" ");
/** Mishaps beside which a cluster can still do everything that another needs. */
const MILD = ["drift-mildly", "fill-prefix", "bucket-fails", "proxy-resets"];
const GRAVE = ["kill", "wipe", "cut-link", ...Object.keys(RESOURCES)];

const possibleAmong = (names: readonly string[], setup: Setup): string[] =>
  names.filter((name) => formsOf(name, setup).length > 0);

const COMBINED: Steps = {
  "slow-copies": {
    isForAll: true,
    applies: (setup) => toleratesLoss(setup) && !has(setup, "storage-quota", "quotas"),
    variants(setup) {
      if (setup.program !== "current") return setup.program === "etcd" ? [] : ["upgrade"];
      // Without a fleet, `replace` begins with the loss of a member.
      const drain = has(setup, "fleet") ? ["replace"] : [];
      return possibleAmong(["restart", "grow", "shrink", "switchover", ...drain], setup);
    },
    take: (site, { variant, random }) => unnoticed(site, () => take(site, variant, random)),
  },
  interrupt: {
    isForAll: true,
    weight: 3,
    variants: (setup) => possibleAmong(RESUMABLE, setup),
    async take(site, { variant, random }) {
      site.interruption = random;
      const mishaps = await take(site, random.pick(formsOf(variant, site)), random);
      site.interruption = undefined;
      return mishaps;
    },
  },
  overlap: {
    weight: 2,
    applies: toleratesLoss,
    variants: (setup) =>
      possibleAmong(MILD, setup).flatMap((mild) =>
        possibleAmong(GRAVE, setup).map((grave) => `${mild}/${grave}`),
      ),
    async take(site, { variant, random }) {
      const mishaps: Mishap[] = [];
      for (const name of variant.split("/")) {
        const step = random.pick(formsOf(name, site));
        site.record(`# ${step}`);
        // The grave one may hide the mild one, so it is remedied first.
        mishaps.unshift(...(await take(site, step, random)));
      }
      return mishaps;
    },
  },
};

export const STEPS: Steps = {
  ...PROCEDURES,
  ...TWO_SITES,
  ...MISHAPS,
  ...REPLICA_MISHAPS,
  ...DRIFT,
  ...RESOURCES,
  ...COPIES,
  ...COMBINED,
};

/** The forms in which a step can be taken now, each as NAME or NAME=VARIANT. */
export function formsOf(name: string, setup: Setup): string[] {
  const { isForAll, applies, variants } = STEPS[name]!;
  if ((setup.program !== "current" && !isForAll) || applies?.(setup) === false) return [];
  return variants?.(setup).map((variant) => `${name}=${variant}`) ?? [name];
}

export function possibleSteps(setup: Setup): string[] {
  return Object.keys(STEPS).flatMap((name) => formsOf(name, setup));
}

/** Returns the mishaps that are now in effect. */
export async function take(site: Site, step: string, random: Prng): Promise<Mishap[]> {
  const [name = "", variant = ""] = step.split("=");
  const caused = await STEPS[name]!.take(site, { host: random.pick(site.hosts), variant, random });
  const mishaps = [caused ?? []].flat();
  const victim = mishaps[0]?.victim;
  site.tunnel = undefined;
  if (victim !== undefined && toleratesLoss(site) && random.chance(0.25)) {
    await openTunnel(site, random.pick(site.hosts.filter((host) => host !== victim)));
  }
  return mishaps;
}
