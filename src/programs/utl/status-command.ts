/** `snapshot status`: what is in a snapshot file (UT-02). */
import { humanBytes } from "#base";
import { hostDisk, systemDigests } from "#host";
import { MINOR_VERSION_DEFAULT } from "#host/etcd-version";
import { BboltFile, type SnapshotStatus, snapshotStatus, verifySnapshotFile } from "#snapshot";
import { badArgs, CliError, type CliOutput } from "#cli";
import { type ResultField, printerOf } from "./print.ts";
import { refuseNonFile, withSnapshotFile } from "./restore-input.ts";
import type { UtlCommand } from "./types.ts";

export const status: UtlCommand = {
  usage: "[options] <file>",
  examples: [
    {
      line: "etcdutl snapshot status snap.db -w table",
      says: "verify a snapshot and summarize it",
    },
  ],
  flags: [],
  run: ({ io }, files, flags) => printStatus(files, flags.text("write-out"), io),
};

async function printStatus(files: readonly string[], format: string, io: CliOutput): Promise<void> {
  const [path, ...others] = files;
  if (path === undefined || others.length > 0) {
    throw badArgs("snapshot status requires exactly one argument");
  }
  const print = printerOf(format);
  if (!(await hostDisk.exists(path))) {
    throw new CliError(`stat ${path}: no such file or directory`);
  }
  await refuseNonFile(path);
  await withSnapshotFile(path, async (file) => {
    // Open the file before verifying its checksum, to give a clearer error if it is not a snapshot.
    await BboltFile.open(file);
    await verifySnapshotFile(file, systemDigests.sha256());
    const isBefore36 = MINOR_VERSION_DEFAULT < 6;
    const fields = fieldsOf(await snapshotStatus(file, isBefore36));
    io.stdout(print(fields.filter(({ key }) => !isBefore36 || key !== "version")));
  });
}

function fieldsOf({ hash, revision, totalKey, totalSize, version }: SnapshotStatus): ResultField[] {
  return [
    { key: "hash", label: "Hash", column: "HASH", value: hash, shown: hash.toString(16) },
    { key: "revision", label: "Revision", column: "REVISION", value: revision },
    { key: "totalKey", label: "Keys", column: "TOTAL KEYS", value: totalKey },
    {
      key: "totalSize",
      label: "Size",
      column: "TOTAL SIZE",
      value: totalSize,
      shown: humanBytes(totalSize),
    },
    { key: "version", label: "Version", column: "VERSION", value: version },
  ];
}
