/**
 * `holdfast disaster`: after a majority of members is permanently lost, inspects the survivors and
 * turns one into a single-member cluster. This file parses the command line, prints the next steps,
 * and holds the directory locks while it works.
 */
import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { assert, printableLines, shellLine } from "#base";
import { userLines } from "#base/user-text";
import {
  BACKUP_ACCESS_FLAGS,
  CliExit,
  type CliOutput,
  type Command,
  FlagError,
  type Flags,
  type FlagSpec,
  type Invocation,
  pathFlag,
  type Program,
  runProgram,
  switchFlag,
  textFlag,
} from "#cli";
import { finishInterrupted, pathsOf } from "#datadir";
import {
  asMemberUser,
  DirectoryInUse,
  type DirectoryLock,
  explainFileError,
  hostDisk,
  withRealPaths,
} from "#host";
import { askOverNetwork, type AskPeer, askPeers } from "./ask-peers.ts";
import { compareHashes } from "./compare-hashes.ts";
import { readBackups } from "./read-backups.ts";
import { isRecovered, readRecovered, recoverByConsent } from "./recover.ts";
import { rejoinText, restartAgentText } from "./rejoin.ts";
import { recoveredText, survivorText, verdictText } from "./report.ts";
import { withRequestedSocket } from "./socket-request.ts";
import {
  inspectSurvivor,
  type SurvivorPaths,
  readSurvivor,
  type Survivor,
  takeLock,
} from "./survivor.ts";
import {
  type IntactSurvivor,
  isIntact,
  isStillServed,
  assessSurvivors,
  type RecoveryAssessment,
} from "./verdict.ts";
import { AGENT_DATA_DIRECTORY } from "./agent-socket.ts";
import { type RestoreDraft, restoreThroughAgent } from "./restore.ts";
import { type Dialog, recoverThroughAgent } from "./with-agent.ts";

export interface DisasterIo extends CliOutput {
  /** Whether stderr, where progress is shown, is a terminal. */
  readonly isTerminal: boolean;
  /** By default, peers are asked over the network. */
  readonly askPeer?: AskPeer | undefined;
  readonly restoreDraft: RestoreDraft;
}

type DisasterCommand = Command<Invocation<DisasterIo>>;

const Exit = { SUCCESS: 0, REFUSED: 1, USAGE: 2 } as const;

const WAL_DIR_FLAG: FlagSpec = {
  name: "wal-dir",
  kind: "repeated",
  initial: "",
  isPath: true,
  help: "the member's --wal-dir, if it had one; give it once per data directory, in the same order",
};

const YES_FLAG = switchFlag("yes", "on a running host, recover without asking for confirmation");

const INSPECT: DisasterCommand = {
  usage: "[options] [<data-dir>...]",
  examples: [
    {
      line: "holdfast disaster",
      says:
        "on a host whose agent or member is running: show the possible data loss, ask for " +
        "confirmation, and recover",
    },
    {
      line: "holdfast disaster /var/lib/etcd",
      says: "show a member's data and which writes may be missing",
    },
    {
      line: "holdfast disaster m1.data m3.data",
      says: "compare several survivors, or copies of their data directories",
    },
  ],
  flags: [WAL_DIR_FLAG, YES_FLAG],
  run: ({ io }, directories, flags) =>
    exitWith(
      (async () => {
        const exitCode = await withRunning("agent or member", directories, flags, io);
        return exitCode ?? inspect(readPlaces(directories, flags), io);
      })(),
    ),
};

const RECOVER: DisasterCommand = {
  usage: "[options] <data-dir>...",
  arity: [1, Infinity],
  description:
    "The previous data is kept in a subdirectory. If the command is interrupted, run it again.",
  examples: [
    {
      line: "holdfast disaster recover /var/lib/etcd --yes",
      says: "turn this member into a single-member cluster with all its data",
    },
  ],
  flags: [WAL_DIR_FLAG, switchFlag("yes", "perform the recovery; without it, only inspect")],
  run: async ({ io }, directories, flags) => {
    const places = readPlaces(directories, flags);
    // Scripts rely on the lock to refuse this command while a member without an agent runs.
    const exitCode = await withRunning("agent", directories, flags, io);
    if (exitCode !== undefined) return exitWith(Promise.resolve(exitCode));
    if (flags.on("yes")) return exitWith(withLocks(places, io, recoverOne));
    return exitWith(inspect(places, io).then(() => Exit.REFUSED));
  },
};

const RESTORE: DisasterCommand = {
  usage: "[options] [<data-dir>]",
  arity: [0, 1],
  description:
    "Run it on one host, with its agent or member running. It shows what would be lost, and asks " +
    "for confirmation. All hosts then move their data aside and join the restored cluster.",
  examples: [
    {
      line: "holdfast disaster restore",
      says: "restore the newest state in the host's --backup-location",
    },
    { line: 'holdfast disaster restore --to-time "10m ago"', says: "restore an earlier state" },
    { line: "holdfast disaster restore --from snap.db", says: "restore a snapshot file" },
  ],
  flags: [
    pathFlag("from", "", "snapshot file or backup location; default the host's --backup-location"),
    { ...textFlag("to-revision", "", "restore the state at this revision"), valueName: "number" },
    textFlag("to-time", "", 'restore the state at this time: RFC 3339, or "10m ago"'),
    textFlag("incarnation", "", "the cluster incarnation to use, as `utl backup list` shows it"),
    ...BACKUP_ACCESS_FLAGS,
    switchFlag(
      "skip-hash-check",
      "skip the integrity check; required for a copy of member/snap/db",
    ),
    switchFlag("yes", "restore without asking for confirmation"),
  ],
  run: ({ io }, directories, flags) =>
    exitWith(
      (async () => {
        const restore = {
          flags,
          env: io.env ?? {},
          restoreDraft: io.restoreDraft,
          stderr: (text: string) => io.stderr(text),
        };
        const directory = directoryIn(directories, io);
        const exitCode = await inDialog(directory, true, flags, io, (dialog) =>
          restoreThroughAgent(directory, dialog, restore),
        );
        if (exitCode !== undefined) return exitCode;
        throw new Error(
          `${await whyUnanswered(directory)}; start the agent or member, with an empty data ` +
            "directory if its data is unusable, and run: holdfast disaster restore DATA-DIR",
        );
      })(),
    ),
};

export const DISASTER: Program<Invocation<DisasterIo>> = {
  name: "holdfast disaster",
  summary: "recovers a cluster that has lost its quorum or has split, or restores a backup",
  description: `Examples:
  holdfast disaster
  holdfast disaster /var/lib/etcd
  holdfast disaster recover /var/lib/etcd --yes
  holdfast disaster restore --to-time "10m ago"

If the lost members can be started again with their disks, on the same hosts or on other hosts with
the same addresses, do that instead: a recovery can lose acknowledged writes.

Otherwise, run this command on the host whose data you want to keep, while its agent or member is
running. The command shows which writes may be lost, and asks for confirmation. The other hosts then
move their data aside and rejoin.

For a stopped member, the command only inspects the data directory, and asks the other members
whether they run. To recover that member, run "holdfast disaster recover DATA-DIR --yes". See
docs/operating/recovery.md.`,
  usageExitCode: Exit.USAGE,
  leadingFlags: [WAL_DIR_FLAG, YES_FLAG],
  commands: [
    {
      name: "inspect",
      summary: "Compares the surviving members and shows which has the newest data (the default)",
      isDefault: true,
      load: async () => INSPECT,
    },
    {
      name: "recover",
      summary: "Turns the survivor with the newest data into a single-member cluster",
      load: async () => RECOVER,
    },
    {
      name: "restore",
      summary: "Takes the whole cluster back to a backup or a snapshot file",
      load: async () => RESTORE,
    },
  ],
};

/** Runs `holdfast disaster` with the arguments that follow it. Resolves with the exit code. */
export function runDisaster(words: readonly string[], io: DisasterIo): Promise<number> {
  // Escape control characters: names, zones and errors come from stored data and other hosts.
  return runProgram(DISASTER, words, {
    env: io.env ?? {},
    isTerminal: io.isTerminal,
    askPeer: io.askPeer,
    restoreDraft: io.restoreDraft,
    stdout: (text) => io.stdout(printableLines(text)),
    // Keep a leading carriage return, which progress lines use to overwrite the previous line.
    stderr: (text) => io.stderr(text.replace(/(?!^\r)[^]+/, printableLines)),
  });
}

async function exitWith(work: Promise<number>): Promise<void> {
  const exitCode = await work.catch((error: unknown) => {
    throw explainFileError(error);
  });
  if (exitCode !== Exit.SUCCESS) throw new CliExit(exitCode);
}

/**
 * Tries to recover through a running agent or member. Resolves with the exit code, or with
 * undefined if the caller must read the directories itself.
 */
async function withRunning(
  through: "agent" | "agent or member",
  directories: readonly string[],
  flags: Flags,
  io: DisasterIo,
): Promise<number | undefined> {
  if (directories.length > 1) return undefined;
  const directory = directoryIn(directories, io);
  const exitCode = await inDialog(directory, through === "agent or member", flags, io, (dialog) =>
    recoverThroughAgent(directory, dialog),
  );
  if (exitCode !== undefined || directories.length > 0) return exitCode;
  throw new FlagError(
    `${await whyUnanswered(directory)}; give the data directory: holdfast disaster DATA-DIR`,
  );
}

function directoryIn([given]: readonly string[], { env }: DisasterIo): string {
  return resolve(given ?? (env?.["ETCD_DATA_DIR"] || AGENT_DATA_DIRECTORY));
}

/**
 * Runs `work` with the process on `directory`, which must be an agent unless `reachesMember`.
 * Resolves with the exit code, or with undefined if no such process responds.
 */
async function inDialog(
  directory: string,
  reachesMember: boolean,
  flags: Flags,
  io: DisasterIo,
  work: (dialog: Dialog) => Promise<boolean | undefined>,
): Promise<number | undefined> {
  // All prompts share one line reader, because closing a reader closes stdin.
  let lines: AsyncGenerator<string> | undefined;
  const confirm = async (question: string) =>
    flags.on("yes") || (await askYes(question, io, (lines ??= userLines(process.stdin, "stdin"))));
  try {
    const ask = (): Promise<boolean | undefined> =>
      work({ stdout: (text) => io.stdout(text), confirm });
    let isDone = await ask();
    if (
      isDone === undefined &&
      reachesMember &&
      (await lockError(directory)) instanceof DirectoryInUse
    )
      isDone = await withRequestedSocket(directory, ask);
    return isDone === undefined ? undefined : isDone ? Exit.SUCCESS : Exit.REFUSED;
  } finally {
    await lines?.return(undefined);
  }
}

/** What the directory's lock says about why no agent or member has answered. */
async function whyUnanswered(directory: string): Promise<string> {
  const error = await lockError(directory);
  if (error === undefined) return `nothing is running on ${directory}`;
  if (error instanceof DirectoryInUse)
    return `the process that uses ${directory} does not answer this command, so stop it first`;
  return `cannot tell whether anything is running on ${directory}: ${error.message}`;
}

/** Why the directory's lock cannot be taken. Undefined if it can, or if there is no directory. */
async function lockError(directory: string): Promise<Error | undefined> {
  try {
    if (await hostDisk.exists(directory))
      await (await takeLock({ directory, walDirectory: undefined })).release();
    return undefined;
  } catch (error) {
    return error instanceof DirectoryInUse ? error : explainFileError(error);
  }
}

async function askYes(
  question: string,
  io: DisasterIo,
  lines: AsyncIterator<string>,
): Promise<boolean> {
  io.stdout(`${question} Type "yes": `);
  const { value } = await lines.next();
  if (!process.stdin.isTTY) io.stdout("\n");
  return String(value).trim() === "yes";
}

function readPlaces(directories: readonly string[], flags: Flags): SurvivorPaths[] {
  const walDir = flags.repeated("wal-dir");
  if (walDir.length > 0 && walDir.length !== directories.length) {
    throw new Error(
      `--wal-dir was given ${walDir.length} times for ${directories.length} directories: give it ` +
        "once for each of them, or not at all",
    );
  }
  const all = directories.map((path) => resolve(path));
  if (new Set(all).size !== all.length) throw new Error("a directory was given twice");
  return all.map((directory, at) => {
    const wal = walDir[at];
    return { directory, walDirectory: wal === undefined ? undefined : resolve(wal) };
  });
}

async function inspect(wanted: readonly SurvivorPaths[], io: DisasterIo): Promise<number> {
  const survivors: Survivor[] = [];
  for (const place of wanted)
    survivors.push(shownAt(place, await asMemberUser(place, inspectSurvivor)));
  for (const survivor of survivors) io.stdout(`${survivorText(survivor)}\n`);
  const unfinished = survivors.find(({ isUnfinished }) => isUnfinished);
  if (unfinished !== undefined) {
    io.stdout(`To finish the recovery, run:\n\n  ${commandFor(unfinished)}\n`);
    return Exit.SUCCESS;
  }
  const verdict = await assess(survivors, io);
  io.stdout(verdictText(verdict));
  if (verdict.chosen === undefined || verdict.refusals.length > 0 || isStillServed(verdict))
    return Exit.REFUSED;
  const others = verdict.leftOut?.survivors ?? [];
  io.stdout(
    "To recover it as a single-member cluster with all its data, run:\n\n" +
      `  ${commandFor(verdict.chosen, ...others)}\n`,
  );
  return survivors.every(isIntact) ? Exit.SUCCESS : Exit.REFUSED;
}

async function assess(survivors: readonly Survivor[], io: DisasterIo): Promise<RecoveryAssessment> {
  const [backups, peers] = await Promise.all([
    readBackups(survivors.filter(isIntact), io.env),
    askPeers(survivors, io.askPeer ?? askOverNetwork),
  ]);
  return assessSurvivors(survivors, await compareHashes(survivors), backups, peers);
}

/**
 * Builds the recovery command line to suggest. It also lists the survivors whose writes will be
 * discarded, so that the recovery records that choice.
 */
function commandFor(...places: SurvivorPaths[]): string {
  const wals = places.flatMap(({ walDirectory: wal }) =>
    wal === undefined ? [] : ["--wal-dir", wal],
  );
  const words = [...places.map(({ directory }) => directory), ...wals];
  return shellLine("holdfast", "disaster", "recover", ...words, "--yes");
}

/** The locks of all directories are held while `work` runs. */
async function withLocks(
  wanted: readonly SurvivorPaths[],
  io: DisasterIo,
  work: (wanted: readonly SurvivorPaths[], io: DisasterIo) => Promise<number>,
): Promise<number> {
  const locks: [SurvivorPaths, DirectoryLock][] = [];
  try {
    for (const place of wanted) locks.push([place, await asMemberUser(place, takeLock)]);
    return await work(wanted, io);
  } finally {
    for (const [place, lock] of locks.toReversed()) await asMemberUser(place, () => lock.release());
  }
}

async function recoverOne(wanted: readonly SurvivorPaths[], io: DisasterIo): Promise<number> {
  for (const place of wanted) {
    const finished = await asMemberUser(place, async (at) => {
      const paths = pathsOf(at.directory, at.walDirectory);
      const kind = await finishInterrupted({ disk: hostDisk, paths });
      return kind === "recovery" ? readRecovered(at) : undefined;
    });
    if (finished === undefined) continue;
    io.stdout(`The interrupted recovery of ${place.directory} is now finished.\n\n`);
    return printRecovered(shownAt(place, finished), io);
  }
  const survivors: Survivor[] = [];
  for (const place of wanted) {
    io.stderr(`reading ${place.directory}\n`);
    survivors.push(shownAt(place, await asMemberUser(place, readSurvivor)));
  }
  const marked = survivors.find(isRecovered);
  if (marked !== undefined) {
    io.stdout(`${marked.directory} was already recovered and has not been started since.\n\n`);
    return printRecovered(marked, io);
  }
  const verdict = await assess(survivors, io);
  const { chosen, leftOut } = verdict;
  if (!chosen || !leftOut || verdict.refusals.length > 0) return refuse(survivors, verdict, io);
  io.stdout(`${survivorText(chosen)}\n${verdictText(verdict)}`);
  const onStep = progressPrinter(io);
  const { recovered, text } = await asMemberUser(chosen, (at) =>
    recoverByConsent(at, { ...leftOut, onStep }),
  );
  return printRecovered(shownAt(chosen, recovered), io, withRealPaths(text));
}

/** The survivor with the paths that the operator gave, in place of those that it was read by. */
function shownAt<S extends Survivor>({ directory, walDirectory }: SurvivorPaths, survivor: S): S {
  return { ...survivor, directory, walDirectory, faults: survivor.faults.map(withRealPaths) };
}

function refuse(
  survivors: readonly Survivor[],
  verdict: RecoveryAssessment,
  io: DisasterIo,
): number {
  for (const survivor of survivors) io.stdout(`${survivorText(survivor)}\n`);
  io.stdout(verdictText(verdict));
  return Exit.REFUSED;
}

function printRecovered(
  survivor: IntactSurvivor,
  io: DisasterIo,
  text = recoveredText(survivor),
): number {
  const [own] = survivor.members;
  assert(own !== undefined, "a recovered cluster has a member");
  const { members: former = [], replicas = [] } = survivor.store.mark?.before ?? {};
  const steps = existsSync(pathsOf(survivor.directory).agentState)
    ? restartAgentText(own)
    : rejoinText({ ...survivor, own, former, replicas });
  io.stdout(`${text}\n${steps}`);
  return Exit.SUCCESS;
}

/** Prints each step once. On a terminal, a step's progress is updated in place. */
function progressPrinter(io: DisasterIo): (text: string) => void {
  let last = "";
  return (text) => {
    const step = text.replace(/:.*/, "");
    if (io.isTerminal) io.stderr(`${step === last ? "\r" : last === "" ? "" : "\n"}${text}`);
    else if (step !== last) io.stderr(`${step}\n`);
    if (io.isTerminal && step.startsWith("installing")) io.stderr("\n");
    last = step;
  };
}
