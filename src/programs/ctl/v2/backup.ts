/**
 * The `backup` command of the v2 API, which copies a member's store into a new data directory. Some
 * cluster installers run it before they restart etcd 3.5.
 */
import { randomUUID } from "node:crypto";
import { CliExit, pathFlag, switchFlag } from "#cli";
import { runUtl } from "#utl";
import { withStoreCopy } from "#utl/store-copy";
import type { Command } from "../command.ts";

export const backup: Command = {
  usage: "--data-dir <path> --backup-dir <path>",
  description:
    "Writes the data directory of a new cluster of one member, with the v2 and v3 keys. The\n" +
    "copy lacks the writes since the store's last commit: up to 5 s, unless the member was\n" +
    "stopped cleanly.",
  arity: [0, 0],
  examples: [
    {
      line: "ETCDCTL_API=2 etcdctl backup --data-dir /var/lib/etcd --backup-dir /backups/etcd",
      says: "copy a member's data",
    },
  ],
  flags: [
    { ...pathFlag("data-dir", "", "data directory of the member"), isRequired: true },
    { ...pathFlag("backup-dir", "", "data directory to create"), isRequired: true },
    pathFlag("backup-wal-dir", "", "WAL directory to create; default inside --backup-dir"),
    pathFlag("wal-dir", "", "accepted for compatibility and ignored"),
    switchFlag("with-v3", "accepted for compatibility; the v3 keys are always included"),
  ],
  run: async ({ io }, _args, flags) => {
    const target = flags.text("backup-dir");
    const restore = ["snapshot", "restore", "--skip-hash-check", `--data-dir=${target}`];
    restore.push("--bump-revision=0", `--wal-dir=${flags.text("backup-wal-dir")}`);
    // A random token gives each backup new cluster and member IDs, as in etcd.
    restore.push(`--initial-cluster-token=${randomUUID()}`);
    throw new CliExit(
      await withStoreCopy(flags.text("data-dir"), target, (copy) => runUtl([...restore, copy], io)),
    );
  },
};
