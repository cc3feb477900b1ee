/** The flags and the client setup that all `holdfast guard` subcommands share. */
import {
  applyEnvironment,
  CliError,
  type CliIo,
  CONNECTION_FLAGS,
  type FlagSpec,
  Flags,
  textFlag,
} from "#cli";
import { openClient } from "#cli/open-client";
import { type GuardRuntime, REGISTRY_PREFIX_DEFAULT } from "#client/guard";
import type { Client } from "#client";
import { bootClock, holdingTimers } from "#host/supervision";
import { GuardExit } from "../supervisor.ts";

/** Renames ctl's `--key` (the TLS private key) to `--cert-key`. Here `--key` is the guarded key. */
function renamed(spec: FlagSpec): FlagSpec {
  return spec.name === "key" ? { ...spec, name: "cert-key" } : spec;
}

export const SHARED_FLAGS: readonly FlagSpec[] = [
  textFlag("registry-prefix", REGISTRY_PREFIX_DEFAULT, "where guards keep their own keys"),
  ...CONNECTION_FLAGS.map(renamed),
];

export function usageError(message: string): CliError {
  return new CliError(message, GuardExit.USAGE);
}

export function registryPrefixOf(flags: Flags): string {
  const prefix = flags.text("registry-prefix");
  if (prefix === "") throw usageError("--registry-prefix must not be empty");
  return prefix.endsWith("/") ? prefix : `${prefix}/`;
}

/**
 * Connects as ctl does, including its ETCDCTL_* variables, calls `use`, and closes the client.
 * Commands that do their own retries leave `waitsForQuota` off, so that each request ends at its
 * timeout.
 */
export async function withRuntime<T>(
  flags: Flags,
  io: CliIo,
  use: (runtime: GuardRuntime & { readonly client: Client }) => Promise<T>,
  waitsForQuota = false,
): Promise<T> {
  const connection = new Flags(CONNECTION_FLAGS);
  for (const spec of CONNECTION_FLAGS) {
    const own = renamed(spec);
    if (!flags.isGiven(own.name)) continue;
    connection.set(spec, spec.kind === "list" ? flags.list(own.name).join(",") : flags.shown(own));
  }
  applyEnvironment(connection, io.env, "ETCDCTL");
  const client = await openClient(connection, io, { userAgent: "holdfast-guard", waitsForQuota });
  try {
    return await use({ client, clock: bootClock, timers: holdingTimers });
  } finally {
    client.close();
  }
}

export function loggerOf(io: CliIo): (line: string) => void {
  return (line) => io.stderr(`holdfast guard: ${line}\n`);
}
