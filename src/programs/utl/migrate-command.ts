/**
 * `migrate` (UT-06). etcd rewrites its store for the version that will open it. Holdfast's rows are
 * the same for every etcd version, and its storage version is the cluster version, which must not
 * be changed on one member alone. So this only checks the version and says how to change it.
 */
import { badArgs, CliError, type CliOutput, type Flags, switchFlag, textFlag } from "#cli";
import { lineWriter } from "./log-lines.ts";
import { withStore } from "./offline.ts";
import type { UtlCommand } from "./types.ts";
import { DATA_DIR_FLAG } from "./values.ts";

export const migrate: UtlCommand = {
  usage: "--data-dir <path> --target-version <X.Y>",
  arity: [0, 0],
  examples: [
    {
      line: "etcdutl migrate --data-dir /var/lib/holdfast/m1 --target-version 3.6",
      says: "check that the storage version is 3.6",
    },
  ],
  flags: [
    DATA_DIR_FLAG,
    { ...textFlag("target-version", "", "etcd version as X.Y, at least 3.5"), isRequired: true },
    switchFlag("force", "accepted for compatibility and ignored"),
  ],
  run: ({ io }, _args, flags) => checkVersion(flags, io),
};

interface Minor {
  readonly major: number;
  readonly minor: number;
}

const MINIMAL: Minor = { major: 3, minor: 5 };

async function checkVersion(flags: Flags, io: CliOutput): Promise<void> {
  const options = { dataDirectory: flags.text("data-dir"), timeoutMs: flags.durationMs("timeout") };
  const target = readTarget(flags.text("target-version"));
  const version = await withStore({ ...options, isReadOnly: true }, io, (backend) =>
    Promise.resolve(backend.get("cluster", Buffer.from("clusterVersion"))?.toString()),
  );
  const current = readMinor(version ?? "");
  if (current === undefined) {
    throw new CliError("the cluster version is not set yet: start the member once");
  }
  if (compare(current, target) === 0) {
    lineWriter(io)("storage version up-to-date", { "storage-version": textOf(current) });
    return;
  }
  const how =
    compare(target, current) < 0
      ? `run etcdctl downgrade enable ${textOf(target)} on the running cluster`
      : "it rises automatically once all members run the newer version";
  throw new CliError(
    `storage version is ${textOf(current)}, wanted ${textOf(target)}: Holdfast needs no data ` +
      `migration, and the storage version follows the cluster version; ${how}`,
  );
}

/** Parses the target version. Throws CliError with the same text as etcdutl. */
function readTarget(text: string): Minor {
  const parts = text.split(".");
  if (parts.length !== 2) {
    const shown = JSON.stringify(text);
    throw badArgs(`wrong target version format, expected "X.Y", got ${shown}`);
  }
  for (const part of parts) {
    if (/^\d{1,9}$/.test(part)) continue;
    const reason = `${JSON.stringify(part)} is not a whole number`;
    throw badArgs(`failed to parse target version: ${reason}`);
  }
  const target = { major: Number(parts[0]), minor: Number(parts[1]) };
  if (compare(target, MINIMAL) >= 0) return target;
  const shown = textOf(target);
  throw badArgs(`target version "${shown}" not supported. Minimal "3.5"`);
}

function readMinor(version: string): Minor | undefined {
  const match = /^(\d+)\.(\d+)\./.exec(version);
  return match === null ? undefined : { major: Number(match[1]), minor: Number(match[2]) };
}

function compare(a: Minor, b: Minor): number {
  return a.major - b.major || a.minor - b.minor;
}

function textOf({ major, minor }: Minor): string {
  return `${major}.${minor}`;
}
