/**
 * Each thing that a host depends on fails in each way that it can: on a leader, a follower and a
 * standby, while the host runs and at its start. The paths and ports are those of the server's flag
 * table that a host has. Such a flag needs no row here, and any finding about its host then counts.
 */
import { basename, dirname } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { findingText } from "#runbook";
import { STATE_NAMES } from "../../../src/health/runbook/states.ts";
import { FLAG_BY_NAME } from "../../../src/programs/server/config/flag-table.ts";
import { OF_THE_MACHINE } from "../../support/harness/diagnosis.ts";
import { DOWN, type Expectation, type Mishap, NO_ENDPOINT } from "./checks.ts";
import type { DnsFault } from "./dns.ts";
import { CUT_OFF } from "./drift.ts";
import { flagsOf, has, type Setup } from "./features.ts";
import { OF_SMALL_DISK } from "./mishaps.ts";
import { Violation } from "./shell.ts";
import type { Role, Site } from "./site.ts";
import { hasPeers, rolesOf, type Step, type Steps } from "./step.ts";

interface Cell {
  readonly name: string;
  readonly fault: string;
  readonly role: Role;
  readonly isAtStart: boolean;
  readonly host: number;
}

/** Shell commands, or something that only this process can do. */
type Action = readonly string[] | (() => Promise<unknown> | void);

interface Failure {
  readonly begin: Action;
  readonly end: Action;
  readonly expected: Expectation;
  readonly also?: readonly string[];
  readonly isWrong?: Mishap["isWrong"];
  /** A host that exits or waits because of it must name one of these in its log. */
  readonly named?: readonly string[];
  /** A start may exit or wait because of it. */
  readonly mayStopStart?: boolean;
  /** The host may be unable to reach the others, or to be reached. */
  readonly mayIsolate?: boolean;
  /** The running host may exit, and cannot be stopped in an orderly way. */
  readonly isFatal?: boolean;
  /** Only a client can see it, so a tunnel to another host does not show it. */
  readonly isOfClients?: boolean;
  readonly seconds?: number;
}

interface Kind {
  readonly weight: number;
  readonly faults: readonly string[];
  /** These faults can only meet a start. */
  readonly atStartOnly?: readonly string[];
  readonly names: (setup: Setup) => readonly string[];
  readonly failure: (site: Site, cell: Cell) => Failure | Promise<Failure>;
}

const START_SECONDS_MAX = 90;
const ONLY_SLOWER = { excuse: "Everything still works, only more slowly." };

/** The paths among a host's flags, with what the flag table says about their use. */
export function pathsOf(setup: Setup, host: number): Map<string, { path: string; use: string }> {
  return new Map(
    [...flagsOf(setup, host)].flatMap(([name, value]) => {
      const path = value.split(/[,=]/).find((word) => /^[\w.-]+\/\w/.test(word));
      // The key of --auth-token is a path within a value.
      return path ? [[name, { path, use: FLAG_BY_NAME.get(name)!.path ?? "input" }] as const] : [];
    }),
  );
}

const pathsFor = (use: string) => (setup: Setup) =>
  [...pathsOf(setup, 1)].flatMap(([name, each]) => (each.use === use ? name : []));

/** The finding of a running host for each path. */
const FINDINGS: readonly (readonly [RegExp, ...string[]])[] = [
  [/^witness-dir$/, "witness-failing"],
  // It goes on writing to the open file if it cannot open another.
  [/^audit-log$/, "audit-log-failing", "audit-log-not-rotated"],
  [/^log-outputs$/, "log-output-failing"],
  [/^backup-location$/, "backup-failing"],
  [/^auth-token$/, "token-key-unusable"],
  [/^cluster-secret-file$/, "secret-file-unusable"],
  [/(cert|key|ca|crl)-file$/, "tls-files-unusable"],
];

const STORE_FINDINGS: Readonly<Record<string, readonly string[]>> = {
  hung: ["disk-unwritable"],
  full: ["disk-unwritable", "disk-full"],
  "read-only": ["disk-unwritable"],
  gone: ["data-directory-lost"],
  wrong: ["data-directory-lost"],
};

const INPUT_FINDINGS = ["token-key-unusable", "secret-file-unusable", "tls-files-unusable"];

const ANY_OWN = STATE_NAMES.filter((code) => !OF_THE_MACHINE.includes(code));

const isOfStore = (name: string): boolean => name === "data-dir" || name === "wal-dir";

function expectedOfPath(site: Site, { name, fault, role }: Cell): Expectation {
  if (fault === "slow") {
    const hasWal = name === (has(site, "wal-disk") ? "wal-dir" : "data-dir");
    return hasWal && role !== "standby" ? { codes: ["slow-disk"] } : ONLY_SLOWER;
  }
  if (name === "log-outputs" && role === "standby") {
    return { excuse: "A standby may have no line to write.", codes: ["log-output-failing"] };
  }
  if (name === "witness-dir" && fault === "full" && role !== "standby") {
    return { excuse: "The file is rewritten in place.", codes: ["witness-failing"] };
  }
  const own = FINDINGS.find(([pattern]) => pattern.test(name))?.slice(1) as string[] | undefined;
  const codes = isOfStore(name) ? STORE_FINDINGS[fault]! : (own ?? ANY_OWN);
  return { codes: role === "standby" ? ["standby-unfit", ...codes] : (codes as [string]) };
}

function pathFailure(site: Site, cell: Cell): Failure {
  const { name, fault, host } = cell;
  const { path: relative, use } = pathsOf(site, host).get(name)!;
  const path = relative.startsWith("../") ? relative.slice(3) : `h${host}/${relative}`;
  const volume = dirname(path);
  const isLog = path.endsWith(".log");
  // logrotate reopens the logs, and a defragmentation gives a quiet member something to log.
  const reopen = isLog && !cell.isAtStart ? [`kill -HUP $(cat h${host}/pid)`] : [];
  if (reopen.length > 0 && name === "log-outputs" && cell.role !== "standby") {
    reopen.push(`${site.endpoints([host])} holdfast ctl defrag`);
  }
  const common = {
    expected: expectedOfPath(site, cell),
    // The files that a host reads share a volume, and its backups are read from its store.
    also: isOfStore(name)
      ? [...OF_SMALL_DISK, "disk-unwritable", "backup-failing"]
      : use === "input"
        ? INPUT_FINDINGS
        : [],
    named: [relative.replace("../", ""), `--${name}`, ...(fault === "hung" ? ["etc/"] : [])],
    // As in etcd, a start fails if it cannot open a log.
    mayStopStart: use !== "output" || (isLog && fault !== "hung"),
    isFatal: isOfStore(name) && fault !== "slow",
  };
  if (fault === "slow" || fault === "hung" || fault === "read-only") {
    const begin = [`host fault h${host} "${fault} $PWD/${volume}"`];
    return { ...common, begin: [...begin, ...reopen], end: [`host fault h${host}`] };
  }
  if (use === "input") {
    const begin = [fault === "gone" ? `rm ${path}` : `echo garbage >${path}`];
    return { ...common, begin, end: [`host distribute h${host}`] };
  }
  if (fault === "full") {
    const begin = [
      `mount -o remount,size=$(($(df -m --output=used ${volume} | tail -1) + 4))M ${volume}`,
      `cat /dev/zero >${volume}/junk || true`,
      // The rest of the last page would hold many lines.
      ...(isLog ? [`yes '' >>${path} || true`] : []),
    ];
    const end = [`rm ${volume}/junk && mount -o remount,size=8G ${volume}`];
    return { ...common, begin: [...begin, ...reopen], end };
  }
  // An empty mount point is left, or another volume has a file for a directory, or the reverse.
  const make = `${isLog ? "mkdir" : "touch"} $other/${basename(path)}`;
  const begin =
    fault === "gone"
      ? `mount -t tmpfs -o mode=755,ro empty ${volume}`
      : `other=$(mktemp -d) && chmod 755 $other && ${make} && mount --bind $other ${volume}`;
  return { ...common, begin: [begin, ...reopen], end: [`umount -l ${volume}`] };
}

const OUTBOUND = "peer-connections";
const VERDICTS: Readonly<Record<string, string>> = {
  slow: "numgen random mod 10 == 0 drop",
  hung: "drop",
  gone: "reject with tcp reset",
};

function expectedOfPort(site: Site, { name, fault }: Cell): Expectation {
  if (fault === "wrong") return { codes: DOWN };
  if (fault === "slow") return ONLY_SLOWER;
  if (name === OUTBOUND || name === "listen-peer-urls") {
    return hasPeers(site) ? { codes: CUT_OFF } : { excuse: "It has no peers." };
  }
  if (name !== "listen-client-urls") return { excuse: "No host advertises this port." };
  return { codes: ["endpoint-unreachable", ...DOWN] };
}

function portFailure(site: Site, cell: Cell): Failure {
  const { name, fault, host } = cell;
  const port = name === OUTBOUND ? 2380 : new URL(flagsOf(site, host).get(name)!).port;
  const common = {
    expected: expectedOfPort(site, cell),
    isOfClients: name === "listen-client-urls",
  };
  if (fault === "wrong" && name !== OUTBOUND) {
    const program = `node -e 'http.createServer((_, to) => to.end("hello")).listen(${port})'`;
    const begin = [
      `host run h${host} ${program} >/dev/null 2>&1 & echo $! >squatter`,
      `until curl -s 10.0.0.${host}:${port}; do sleep 0.2; done`,
    ];
    return {
      ...common,
      begin,
      end: ["kill $(cat squatter)"],
      named: [`:${port}`],
      isFatal: true,
      mayStopStart: true,
    };
  }
  const rule = `${name === OUTBOUND ? "output" : "input"} 'tcp dport ${port} ${VERDICTS[fault]}'`;
  const mayIsolate = fault !== "slow" && !/metrics|http/.test(name);
  return {
    ...common,
    mayIsolate,
    begin: [`host filter h${host} ${rule}`],
    end: [`host filter h${host}`],
  };
}

const EXPIRED = ["tls-rejected", "certificate-expiring", "client-certificate-expiring"];
const DAYS = 86_400;
/** The clock's speed in percent, and its offset in seconds. */
const CLOCKS: Readonly<Record<string, string>> = {
  slow: "50 0",
  hung: "0 0",
  ahead: `100 ${2 * DAYS}`,
  behind: `100 ${-2 * DAYS}`,
};

async function clockFailure(site: Site, { fault, host }: Cell): Promise<Failure> {
  const backups = await site.backupFiles();
  return {
    begin: [`host fault h${host} "clock $(date +%s) ${CLOCKS[fault]}"`],
    async end() {
      await site.sh(`host fault h${host}`);
      const left = await site.backupFiles();
      const lost = backups.filter((name) => !left.includes(name));
      if (lost.length > 0) throw new Violation("a wrong clock deletes no backup", lost.join("\n"));
    },
    expected: hasPeers(site)
      ? { codes: ["clock-skew", ...(site.tls === undefined ? [] : CUT_OFF)] }
      : { excuse: "It has nothing to compare with.", codes: [NO_ENDPOINT, ...EXPIRED] },
    // Certificates and tokens have a period of validity.
    mayIsolate: true,
    also: [...EXPIRED, "endpoint-unreachable", "backup-failing"],
    isWrong: (finding) => /\(EOF\).*firewall/.test(findingText(finding)),
    // Longer than a backup period.
    seconds: 40,
  };
}

function dnsFailure(site: Site, { fault, host, isAtStart }: Cell): Failure {
  const set = (next?: DnsFault) => (): void => {
    site.record(`# For h${host}, the name server is ${next ?? "back"}.`);
    if (next === undefined) site.dnsFaults.delete(host);
    else site.dnsFaults.set(host, next);
  };
  const whileRunning = { excuse: "Its connections to its peers stay open.", codes: CUT_OFF };
  const expected = fault === "slow" ? ONLY_SLOWER : isAtStart ? { codes: CUT_OFF } : whileRunning;
  return {
    begin: set(fault as DnsFault),
    end: set(),
    expected,
    mayIsolate: isAtStart && fault !== "slow",
  };
}

const PATH_FAULTS = ["slow", "hung", "full", "read-only", "gone", "wrong"];

const KINDS: Readonly<Record<string, Kind>> = {
  store: { weight: 7, faults: PATH_FAULTS, names: pathsFor("store"), failure: pathFailure },
  output: { weight: 7, faults: PATH_FAULTS, names: pathsFor("output"), failure: pathFailure },
  input: {
    weight: 4,
    faults: ["slow", "hung", "gone", "wrong"],
    names: pathsFor("input"),
    failure: pathFailure,
  },
  port: {
    weight: 3,
    faults: [...Object.keys(VERDICTS), "wrong"],
    atStartOnly: ["wrong"],
    names: (setup) => [...flagsOf(setup, 1).keys()].filter((name) => name.startsWith("listen-")),
    failure: portFailure,
  },
  outbound: {
    weight: 1,
    faults: Object.keys(VERDICTS),
    names: () => [OUTBOUND],
    failure: portFailure,
  },
  clock: { weight: 3, faults: Object.keys(CLOCKS), names: () => ["clock"], failure: clockFailure },
  dns: {
    weight: 3,
    faults: ["slow", "hung", "gone", "wrong"],
    names: (setup) => (has(setup, "names") && hasPeers(setup) ? ["dns"] : []),
    failure: dnsFailure,
  },
};

async function act(site: Site, action: Action): Promise<void> {
  await (typeof action === "function" ? action() : site.sh(...action));
}

/** Whether a warning or an error in this part of a log has one of the words. */
function complains(log: string, words: readonly string[]): boolean {
  const lines = log.split("\n").filter((line) => !/"level":"(info|debug)"/.test(line));
  return lines.some((line) => words.some((word) => line.includes(word)));
}

/** Starts the host into the failure. Returns false if it exits or waits, which it must explain. */
async function startInto(site: Site, host: number, failure: Failure, log: () => string) {
  const { begin, named, isFatal, mayStopStart = false } = failure;
  // The stop meets the failure too, unless that ends the host anyway.
  if (!isFatal) await act(site, begin);
  await site.sh(`host stop h${host}`);
  if (isFatal) await act(site, begin);
  const stopped = log().length;
  await site.sh(`host start h${host}${mayStopStart ? " may-exit" : ""}`);
  // Any host is down for a moment when it starts, and its metrics port may be the one that fails.
  if (named === undefined) return await site.sleep(15).then(() => true);
  if (!mayStopStart) return await site.ready(host).then(() => true);
  for (const since = performance.now(); !(await site.isReady(host)); await sleep(300)) {
    const seconds = (performance.now() - since) / 1_000;
    const isRunning = site.isRunning(host);
    if (complains(log().slice(stopped), named) && (!isRunning || seconds > 20)) return false;
    if (isRunning && seconds < START_SECONDS_MAX) continue;
    const detail = `h${host} ${isRunning ? "waits" : "exited"}:\n${log().slice(-1_500)}`;
    throw new Violation("a host that cannot start says why", detail);
  }
  if (!isFatal) await site.sh(`rm h${host}/may-exit`);
  return true;
}

async function fail(site: Site, cell: Cell, failure: Failure): Promise<Mishap> {
  const { host } = cell;
  const { named = [], isFatal = false, isOfClients = false } = failure;
  const before = site.log(host).length;
  const log = (): string => site.log(host).slice(before);
  let { expected } = failure;
  let isUp = true;
  if (cell.isAtStart) isUp = await startInto(site, host, failure, log);
  else {
    if (isFatal) await site.sh(`host may-exit h${host}`);
    await act(site, failure.begin);
  }
  if (isFatal || !isUp) {
    expected = { codes: [...DOWN, ...(expected.codes ?? []), ...(isUp ? [] : CUT_OFF)] };
  }

  const byHand: Mishap["byHand"] = async (naming) => {
    await act(site, failure.end);
    // It may be about to exit.
    if (isFatal || !isUp) await site.sleep(3);
    if (!site.isRunning(host) && named.length > 0 && !complains(log(), named)) {
      throw new Violation("a host that exits says why", `h${host}:\n${log().slice(-1_500)}`);
    }
    const hasLostFiles = naming.some(({ state }) => state === "data-directory-lost");
    if (hasLostFiles || !site.isRunning(host)) await site.sh(`host restart h${host}`);
    else await site.sh(`rm -f h${host}/may-exit`);
  };
  const seconds = failure.seconds ?? (expected.excuse === undefined ? 0 : 15);
  const others = site.hosts.filter((each) => each !== host);
  const isSpared = isUp && !isFatal && !failure.mayIsolate;
  const serving = isSpared ? site.hosts : others.length > site.members / 2 ? others : [];
  return {
    ...expected,
    also: failure.also,
    isWrong: failure.isWrong,
    about: `h${host}`,
    seconds,
    serving,
    byHand,
    ...(!isOfClients && { victim: host }),
  };
}

function stepOf({ weight, faults, atStartOnly = [], names, failure }: Kind): Step {
  return {
    weight,
    variants: (setup) =>
      names(setup).flatMap((name) =>
        faults.flatMap((fault) => {
          const moments = atStartOnly.includes(fault) ? ["start"] : ["running", "start"];
          return rolesOf(setup).flatMap((role) =>
            moments.map((at) => `${name}/${fault}/${role}/${at}`),
          );
        }),
      ),
    async take(site, { variant, random }) {
      const [name, fault, role, moment] = variant.split("/") as [string, string, Role, string];
      const host = await site.hostIn(role, random);
      const cell = { name, fault, role, isAtStart: moment === "start", host };
      return await fail(site, cell, await failure(site, cell));
    },
  };
}

export const RESOURCES: Steps = Object.fromEntries(
  Object.entries(KINDS).map(([name, kind]) => [`fail-${name}`, stepOf(kind)]),
);

/** The first start on etcd's data meets a file that it cannot use, and the operator goes back. */
export const FAILED_MIGRATION: Step = {
  isForAll: true,
  weight: 3,
  applies: ({ program }) => program === "etcd",
  variants: (setup) =>
    pathsFor("input")(setup).flatMap((name) => [`${name}/gone`, `${name}/wrong`]),
  async take(site, { host, variant }) {
    const [name = "", fault = ""] = variant.split("/");
    const failure = pathFailure(site, { name, fault, host, role: "leader", isAtStart: true });
    await site.sh(`host install h${host} holdfast`);
    const isUp = await startInto(site, host, { ...failure, isFatal: true }, () => site.log(host));
    if (isUp) throw new Violation("a start needs its files", `h${host} runs without --${name}`);
    await act(site, failure.end);
    await site.restart(host);
  },
};
