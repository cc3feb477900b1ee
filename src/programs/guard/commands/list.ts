import { formatDuration } from "#base";
import { CliError, columns, type Command, textFlag } from "#cli";
import { describeFailure, readRegistry, type RegisteredGuard } from "#client/guard";
import { type Client, ClientError } from "#client";
import { GuardExit } from "../supervisor.ts";
import { registryPrefixOf, SHARED_FLAGS, usageError, withRuntime } from "./shared.ts";

const HEADER = ["NAME", "STATE", "KEY", "REVISION", "METHOD", "BOUND", "LAST SEEN", "ID"];

type Row = RegisteredGuard & { readonly lastSeenSeconds: number | undefined };

export const list: Command = {
  usage: "[options]",
  description: [
    "REVISION is the oldest revision that the guard's command may be using. BOUND is --max-stale",
    "plus the waits in --kill. A guard that is cut off keeps its last state until its lease",
    "expires.",
  ].join("\n"),
  examples: [{ line: "holdfast guard list -w json", says: "for scripts" }],
  flags: [
    { ...textFlag("write-out", "simple", "simple or json", ["simple", "json"]), short: "w" },
    ...SHARED_FLAGS,
  ],
  arity: [0, 0],
  run: async ({ io }, _args, flags) => {
    const format = flags.text("write-out");
    if (format !== "simple" && format !== "json") {
      throw usageError(`--write-out must be simple or json, not ${JSON.stringify(format)}`);
    }
    const registryPrefix = registryPrefixOf(flags);
    const read = async ({ client }: { readonly client: Client }) => {
      const { header, guards } = await readRegistry(client, { registryPrefix });
      const seen = await Promise.all(guards.map((guard) => withLastSeen(client, guard)));
      return { revision: header.revision, rows: seen.toSorted(byName) };
    };
    const { revision, rows } = await withRuntime(flags, io, read, true).catch((error: unknown) => {
      if (!(error instanceof ClientError)) throw error;
      throw new CliError(`cannot list the guards: ${describeFailure(error)}`, GuardExit.STALE);
    });
    if (format === "json") {
      const guards = rows.map(({ id, registration, lastSeenSeconds }) => {
        return { id, ...registration, lastSeenSeconds };
      });
      io.stdout(`${JSON.stringify({ revision, guards })}\n`);
    } else if (rows.length === 0) io.stdout("no guards are registered\n");
    else io.stdout(columns([HEADER, ...rows.map(cellsOf)]));
  },
};

/**
 * Adds `lastSeenSeconds`, the time since the guard renewed its lease. A leader change also resets
 * this time, because a new leader renews all leases.
 */
async function withLastSeen(client: Client, guard: RegisteredGuard): Promise<Row> {
  const { ttlSeconds, grantedTtlSeconds } = await client.lease.timeToLive(guard.lease);
  const lastSeenSeconds = ttlSeconds < 0 ? undefined : Math.max(0, grantedTtlSeconds - ttlSeconds);
  return { ...guard, lastSeenSeconds };
}

function byName(a: Row, b: Row): number {
  return (a.registration?.name ?? "").localeCompare(b.registration?.name ?? "");
}

function cellsOf({ id, registration, lastSeenSeconds }: Row): string[] {
  const lastSeen = lastSeenSeconds === undefined ? "-" : `${lastSeenSeconds}s ago`;
  if (registration === undefined) return ["-", "unreadable", "-", "-", "-", "-", lastSeen, id];
  const { name, state, key, isPrefix, revision, method, maxStaleMs, stopMs } = registration;
  const bound = formatDuration(maxStaleMs + stopMs);
  return [name, state, isPrefix ? `${key}*` : key, String(revision), method, bound, lastSeen, id];
}
