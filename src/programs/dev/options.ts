/** The command line of `holdfast dev`. */
import {
  type CliOutput,
  type Command,
  durationFlag,
  FlagError,
  type Flags,
  type FlagSpec,
  invalidFlag,
  parseDuration,
  pathFlag,
  type ProgramOptions,
  runCommand,
  textFlag,
} from "#cli";

export interface DevOptions {
  /** The number of members. Defaults to the number stored in the data directory, or 3. */
  readonly members: number | undefined;
  /** Set to run the members as fleet agents. Defaults to the mode stored in the data directory. */
  readonly fleet?: { readonly size: number | undefined } | undefined;
  /** Set to spread the members over `count` sites. `latencyMs` is the round trip between sites. */
  readonly sites?: { readonly count: number; readonly latencyMs: number } | undefined;
  /** Defaults to a temporary directory that is removed on exit. */
  readonly dataDirectory: string | undefined;
  /** The first port; each member takes two. Defaults to the data directory's value, or 2379. */
  readonly basePort: number | undefined;
  /** How often to kill the leader; 0 = never. */
  readonly killLeaderEveryMs: number;
  /** More flags for each member, after `--`. */
  readonly memberFlags: readonly string[];
}

const MEMBERS_MAX = 9;
const LATENCY_MS_MAX = 2_000;
/**
 * The longest interval between leader kills. Node's timers overflow at about 24.8 days, and then
 * fire after 1 ms.
 */
const KILL_INTERVAL_MS_MAX = 24 * 86_400_000;
const PORTS_PER_MEMBER = 2;
const BASE_PORT_MAX = 65_535 - MEMBERS_MAX * PORTS_PER_MEMBER;

const FLAGS: readonly FlagSpec[] = [
  { ...textFlag("members", "", "number of members (default 3)"), valueName: "count" },
  { ...textFlag("hosts", "", "run a fleet of this many agents"), valueName: "count" },
  {
    ...textFlag("size", "", "number of voters of the fleet (default 3)"),
    valueName: "count",
  },
  {
    ...textFlag("sites", "", "spread the members over this many sites, each a zone"),
    valueName: "count",
  },
  durationFlag("latency", "40ms", "round-trip time between two sites"),
  pathFlag("data-dir", "", "where to keep the data (default a temporary directory)"),
  {
    ...textFlag(
      "base-port",
      "",
      "first port; each member takes a client and a peer port (default 2379)",
    ),
    valueName: "port",
  },
  {
    ...textFlag("kill-leader-every", "", "kill the leader at this interval"),
    valueName: "duration",
  },
];

export const DEV: ProgramOptions & Omit<Command, "run"> = {
  name: "holdfast dev",
  summary: "Runs a local cluster for development and testing",
  usage: "[options] [-- member flags]",
  usageExitCode: 2,
  description:
    "Ctrl-C stops the cluster. On a terminal, keys kill, freeze and restart members, and cut\n" +
    "sites off; the screen lists them.",
  examples: [
    { line: "holdfast dev", says: "three members on ports 2379 to 2384, with temporary data" },
    {
      line: "holdfast dev --members 5 --data-dir ./cluster",
      says: "five members with persistent data; the same command restarts them",
    },
    {
      line: "holdfast dev --hosts 4 --size 3",
      says: "a fleet of three voters and a standby, which replaces a member that you kill",
    },
    {
      line: "holdfast dev --sites 3 --latency 40ms",
      says: "three members at three sites, 40 ms apart; the keys c1 cut the first site off",
    },
    {
      line: "holdfast dev --sites 2 --hosts 6 -- --voter-zones site1",
      says: "three voters at one site, and three replicas at the other",
    },
    {
      line: "holdfast dev --kill-leader-every 10s",
      says: "kill the leader with SIGKILL every ten seconds, and restart it",
    },
    {
      line: "holdfast dev --base-port 20000 -- --snapshot-count 1000 --log-level debug",
      says: "use other ports, and pass the flags after -- to every member",
    },
  ],
  flags: FLAGS,
};

/** The options, or the exit code when help or a usage error was printed instead. */
export async function readDevOptions(
  words: readonly string[],
  io: CliOutput,
): Promise<DevOptions | number> {
  let options: DevOptions | undefined;
  const exitCode = await runCommand(
    {
      ...DEV,
      run: async (_invocation, memberFlags, flags) => {
        options = {
          ...readCounts(flags),
          ...readSites(flags),
          dataDirectory: flags.isGiven("data-dir") ? flags.text("data-dir") : undefined,
          basePort: readInteger(flags, "base-port", BASE_PORT_MAX),
          killLeaderEveryMs: readIntervalMs(flags, "kill-leader-every"),
          memberFlags,
        };
      },
    },
    words,
    io,
  );
  return options ?? exitCode;
}

function readCounts(flags: Flags): Pick<DevOptions, "members" | "fleet"> {
  const members = readInteger(flags, "members", MEMBERS_MAX);
  const hosts = readInteger(flags, "hosts", MEMBERS_MAX);
  const size = readInteger(flags, "size", MEMBERS_MAX);
  if (hosts === undefined) {
    if (size !== undefined) throw new FlagError("--size needs --hosts");
    return { members };
  }
  if (members !== undefined) throw new FlagError("give --members or --hosts, not both");
  return { members: hosts, fleet: { size } };
}

function readSites(flags: Flags): Pick<DevOptions, "sites"> {
  const count = readInteger(flags, "sites", MEMBERS_MAX);
  if (count === undefined) {
    if (flags.isGiven("latency")) throw new FlagError("--latency needs --sites");
    return {};
  }
  const latencyMs = flags.durationMs("latency");
  if (latencyMs >= 0 && latencyMs <= LATENCY_MS_MAX) return { sites: { count, latencyMs } };
  throw invalidFlag("latency", `${latencyMs}ms`, `a duration from 0 to ${LATENCY_MS_MAX / 1000}s`);
}

function readInteger(flags: Flags, name: string, max: number): number | undefined {
  if (!flags.isGiven(name)) return undefined;
  const text = flags.text(name);
  if (/^\d+$/.test(text) && Number(text) >= 1 && Number(text) <= max) return Number(text);
  throw invalidFlag(name, text, `an integer from 1 to ${max}`);
}

/** Reads a duration of at least 1s, or a bare number of seconds. 0 if the flag is not given. */
function readIntervalMs(flags: Flags, name: string): number {
  if (!flags.isGiven(name)) return 0;
  const text = flags.text(name);
  const refusal = invalidFlag(name, text, "a duration from 1s to 24d, or a number of seconds");
  let ms: number;
  try {
    ms = parseDuration(/^[\d.]+$/.test(text) ? `${text}s` : text);
  } catch {
    throw refusal;
  }
  if (ms < 1_000 || ms > KILL_INTERVAL_MS_MAX) throw refusal;
  return ms;
}
