/**
 * `hashkv`: computes the key-value hash that members compare to detect corruption (UT-05). It reads
 * a snapshot, a copy of `member/snap/db`, or the data directory of a stopped member.
 */
import { statSync } from "node:fs";
import { readMeta } from "#backup";
import { systemDigests, systemTimers } from "#host";
import { type HashOutcome, hashRows, openStore } from "#mvcc";
import { BboltFile, verifySnapshotFile } from "#snapshot";
import { CliError, type CliOutput, Exit, type Flags } from "#cli";
import { yieldToLoop } from "#io";
import { withStore } from "./offline.ts";
import { type ResultField, printerOf } from "./print.ts";
import { refusePipe, withSnapshotFile } from "./restore-input.ts";
import type { UtlCommand } from "./types.ts";
import { decimalFlag, readDecimal } from "./values.ts";

export const hashKv: UtlCommand = {
  usage: "[options] <file | data-dir>",
  examples: [
    { line: "etcdutl hashkv snap.db --rev 300000", says: "hash a snapshot up to a revision" },
    {
      line: "etcdutl hashkv /var/lib/holdfast/m1 -w json",
      says: "hash the store of a stopped member",
    },
  ],
  flags: [decimalFlag("rev", "maximum revision to hash; default the latest")],
  run: ({ io }, files, flags) => printHash(files, flags, io),
};

async function printHash(files: readonly string[], flags: Flags, io: CliOutput): Promise<void> {
  const revision = readDecimal(flags, "rev");
  const [path, ...others] = files;
  if (path === undefined || others.length > 0) {
    throw new CliError(`accepts 1 arg(s), received ${files.length}`, Exit.ERROR);
  }
  const print = printerOf(flags.text("write-out"));
  const outcome = statSync(path).isDirectory()
    ? await ofDirectory(path, revision, flags.durationMs("timeout"), io)
    : await ofFile(path, revision);
  if (outcome === "compacted") throw new CliError("mvcc: required revision has been compacted");
  if (outcome === "future") throw new CliError("mvcc: required revision is a future revision");
  io.stdout(print(fieldsOf(outcome)));
}

type Outcome = HashOutcome | "compacted" | "future";

async function ofFile(path: string, revision: number): Promise<Outcome> {
  refusePipe(path);
  return withSnapshotFile(path, async (file) => {
    const db = await BboltFile.open(file, { reusesBuffers: true });
    await verifySnapshotFile(file, systemDigests.sha256());
    const { compactRevision } = await readMeta(db);
    return await hashRows({ open: () => db.rows("key"), revision, compactRevision });
  });
}

/** Hashes the store only. The WAL may hold later entries, which the member replays at start. */
function ofDirectory(
  dataDirectory: string,
  revision: number,
  timeoutMs: number,
  io: CliOutput,
): Promise<Outcome> {
  return withStore({ dataDirectory, timeoutMs, isReadOnly: true }, io, async (backend) => {
    const store = await openStore(backend, { yieldToLoop: () => yieldToLoop(systemTimers) });
    return await store.hashKv(revision);
  });
}

function fieldsOf({ hash, hashRevision, compactRevision }: HashOutcome): ResultField[] {
  return [
    { key: "hash", label: "Hash", column: "HASH", value: hash },
    {
      key: "hashRevision",
      label: "Hash revision",
      column: "HASH REVISION",
      value: hashRevision,
    },
    {
      key: "compactRevision",
      label: "Compact revision",
      column: "COMPACT REVISION",
      value: compactRevision,
    },
  ];
}
