/** The command table of `holdfast subnet`. */
import { type CommandEntry, type Invocation, type Program, runProgram } from "#cli";
import type { SubnetProcess } from "./context.ts";

export type { SubnetProcess };

const COMMANDS: readonly CommandEntry<Invocation<SubnetProcess>>[] = [
  {
    name: "agent",
    summary: "Leases a subnet for this host and routes to the other hosts, in flanneld's place",
    load: async () => (await import("./daemons.ts")).agentCommand,
  },
  {
    name: "watchdog",
    summary: "Checks every second that this host's containers, lease and routes agree",
    load: async () => (await import("./daemons.ts")).watchdogCommand,
  },
  {
    name: "init",
    summary: "Validates a network configuration and writes it to the store",
    load: async () => (await import("./init.ts")).initCommand,
  },
  {
    name: "list",
    summary: "Lists the leases",
    load: async () => (await import("./leases.ts")).listCommand,
  },
  {
    name: "reserve",
    summary: "Gives a host a subnet that never expires",
    load: async () => (await import("./leases.ts")).reserveCommand,
  },
  {
    name: "release",
    summary: "Deletes a lease or a reservation",
    load: async () => (await import("./leases.ts")).releaseCommand,
  },
];

/** The definition of `holdfast subnet`. Its flag syntax depends on which `command` is run. */
export function subnetProgram(command: string | undefined): Program<Invocation<SubnetProcess>> {
  const isDaemon = command === "agent" || command === "watchdog";
  return {
    name: "holdfast subnet",
    summary: "Manages a flannel-compatible container network that survives the loss of its store",
    // The daemons use Go's flag syntax, like flanneld. Other commands allow flags after arguments.
    syntax: isDaemon ? "go" : "posix",
    envPrefix: "FLANNELD",
    usageExitCode: 2,
    commands: COMMANDS,
  };
}

/** Runs `holdfast subnet` with the arguments `words`. Resolves with the exit code. */
export function runSubnet(words: readonly string[], io: SubnetProcess): Promise<number> {
  return runProgram(subnetProgram(words[0]), words, io);
}
