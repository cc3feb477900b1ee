import { type CliIo, type Program, runProgram } from "#cli";
import { GuardExit } from "./supervisor.ts";

const NAME = "holdfast guard";

export const GUARD: Program = {
  name: NAME,
  summary: "Keeps programs from acting on stale configuration",
  usageExitCode: GuardExit.USAGE,
  commands: [
    {
      name: "run",
      summary: "Runs a command only while its configuration is fresh",
      load: async () => (await import("./commands/run.ts")).run,
    },
    {
      name: "beat",
      summary: "Writes the heartbeat for --method heartbeat",
      load: async () => (await import("./commands/beat.ts")).beat,
    },
    {
      name: "list",
      summary: "Shows which guard runs on which revision",
      load: async () => (await import("./commands/list.ts")).list,
    },
    {
      name: "wait",
      summary: "Waits until no guard can be running on values older than a revision",
      load: async () => (await import("./commands/switch.ts")).wait,
    },
    {
      name: "switch",
      summary: "Changes a key, and waits until no guard can be running on the old value",
      load: async () => (await import("./commands/switch.ts")).switchCommand,
    },
  ],
};

/** Runs `holdfast guard` with the arguments that follow it. Resolves with the exit code. */
export function runGuard(words: readonly string[], io: CliIo): Promise<number> {
  return runProgram(GUARD, words, io);
}
