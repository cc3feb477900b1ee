/** `holdfast guard wait` and `holdfast guard switch`. */
import { eraseLines } from "#base";
import {
  CliError,
  type CliIo,
  type Command,
  countFlag,
  durationFlag,
  type Flags,
  singleFlag,
  textFlag,
} from "#cli";
import type { Switchover } from "#client/guard";
import { GuardExit } from "../supervisor.ts";
import { type PendingGuard, SwitchError, Switcher, type SwitchProgress } from "../switchover.ts";
import { registryPrefixOf, SHARED_FLAGS, usageError, withRuntime } from "./shared.ts";

const GUARDS_SHOWN_MAX = 10;
/** The delay before progress is first logged. Most switchovers finish sooner. */
const QUIET_MS = 1_000;

const WAIT_FLAGS = [
  durationFlag("timeout", "0s", "give up after this long, with exit code 75; 0 means never"),
  durationFlag(
    "forgotten-bound",
    "30s",
    "longest bound of any guard that a wipe or restore may have erased; 0 if there was none",
  ),
  ...SHARED_FLAGS,
];

export const wait: Command = {
  usage: "--revision <revision> [options]",
  description: [
    "Returns when no guarded command can still be running on values older than the revision.",
    "Guards that do not respond are waited out: they stop their commands by themselves.",
  ].join("\n"),
  examples: [{ line: "holdfast guard wait --revision 42", says: "after a put at revision 42" }],
  flags: [
    singleFlag(countFlag("revision", 0, "the revision of the change (required)")),
    singleFlag(textFlag("key", "", "wait only for the guards of this key")),
    ...WAIT_FLAGS,
  ],
  arity: [0, 0],
  run: async ({ io }, _args, flags) => {
    const revision = flags.count("revision");
    if (revision < 1) throw usageError("--revision is required, and must be at least 1");
    const key = flags.text("key") || undefined;
    await runSwitchover(flags, io, () => Promise.resolve({ revision, key }));
  },
};

export const switchCommand: Command = {
  usage: "[options] <key> <value>",
  description: [
    "Writes the value, and returns when no guarded command can still be using the old one.",
    "After a failure it is safe to run again.",
  ].join("\n"),
  examples: [{ line: "holdfast guard switch /primary dc2", says: "make dc2 the primary" }],
  flags: WAIT_FLAGS,
  arity: [2, 2],
  run: async ({ io }, [key = "", value = ""], flags) => {
    if (key === "") throw usageError("the key must not be empty");
    await runSwitchover(flags, io, async (switcher) => {
      const revision = await switcher.put(key, value);
      io.stdout(`${key} has the new value at revision ${revision}\n`);
      return { revision, key };
    });
  },
};

async function runSwitchover(
  flags: Flags,
  io: CliIo,
  prepare: (switcher: Switcher) => Promise<Switchover>,
): Promise<void> {
  const [timeoutMs, boundMs] = ["timeout", "forgotten-bound"].map((name) => {
    if (flags.durationMs(name) < 0) throw usageError(`--${name} must not be negative`);
    return flags.durationMs(name);
  });
  const registryPrefix = registryPrefixOf(flags);
  const { revision, waitedOut } = await withRuntime(flags, io, async (runtime) => {
    const quietUntilMs = runtime.clock.monotonicMs() + QUIET_MS;
    const show = io.isTerminal ? terminalView(io) : logView(io);
    const switcher = new Switcher(runtime, {
      registryPrefix,
      timeoutMs: timeoutMs || undefined,
      forgottenBoundMs: flags.isGiven("forgotten-bound") ? boundMs : undefined,
      onProgress: (progress) => {
        if (io.isTerminal || runtime.clock.monotonicMs() >= quietUntilMs) show(progress);
      },
    });
    return await switcher.wait(await prepare(switcher));
  }).catch((error: unknown) => {
    throw error instanceof SwitchError ? new CliError(error.message, GuardExit.STALE) : error;
  });
  for (const { id, registration } of waitedOut) {
    io.stdout(`${registration?.name ?? id} did not respond; its command has stopped by now\n`);
  }
  io.stdout(`no guard is running on anything older than revision ${revision}\n`);
}

/** Returns a progress display for a terminal, which redraws its lines in place. */
function terminalView(io: CliIo): (progress: SwitchProgress) => void {
  let shown: string[] = [];
  return (progress) => {
    const lines = progressLines(progress).map((line) => line.slice(0, (io.columns || 80) - 1));
    if (lines.join("\n") === shown.join("\n")) return;
    io.stdout(eraseLines(shown.length) + lines.map((line) => `${line}\n`).join(""));
    shown = lines;
  };
}

/** Returns a progress display for a log. It prints only changes, and ignores the countdowns. */
function logView(io: CliIo): (progress: SwitchProgress) => void {
  let shown = "";
  return (progress) => {
    const states = progress.pending.map(({ guard }) => [guard.id, guard.registration?.state]);
    const summary = JSON.stringify([states, progress.forgottenMs > 0]);
    if (summary !== shown) for (const line of progressLines(progress)) io.stderr(`${line}\n`);
    shown = summary;
  };
}

function progressLines({ pending, forgottenMs, hasIncarnation }: SwitchProgress): string[] {
  const lines = pending.slice(0, GUARDS_SHOWN_MAX).map(pendingLine);
  if (pending.length > lines.length) lines.push(`and ${pending.length - lines.length} more guards`);
  if (forgottenMs > 0) {
    const cause = hasIncarnation
      ? "this store is new, wiped or restored"
      : "this server cannot prove that it was not wiped or restored";
    lines.push(`waiting ${seconds(forgottenMs)} for guards that the store may have forgotten:`);
    lines.push(`  ${cause}`, "  (--forgotten-bound 0 skips this)");
  }
  return lines;
}

function pendingLine({ guard: { id, registration }, remainingMs }: PendingGuard): string {
  if (registration === undefined) return `waiting for ${id}: its registration is unreadable`;
  const { name, state, revision, ignoresChanges } = registration;
  const limit = remainingMs === undefined ? "" : `, at most ${seconds(remainingMs)} more`;
  const hint = ignoresChanges && state === "running" ? ", ignores changes" : "";
  return `waiting for ${name}: ${state} on revision ${revision}${limit}${hint}`;
}

function seconds(ms: number): string {
  return `${Math.ceil(ms / 1000)}s`;
}
