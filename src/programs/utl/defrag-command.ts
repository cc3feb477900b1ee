/** `defrag`: rewrites the store of a stopped member without its free pages (UT-01). */
import { isStoreDamage } from "#backend";
import { CliError, type CliOutput, type Flags, switchFlag } from "#cli";
import { keepOtherStore, linkStore, pruneOtherStores, recordFormat } from "#datadir";
import { explainFileError, hostDisk, withRealPaths } from "#host";
import { lineWriter } from "./log-lines.ts";
import { withStore } from "./offline.ts";
import type { UtlCommand } from "./types.ts";
import { DATA_DIR_FLAG } from "./values.ts";

const DAMAGE_ADVICE =
  "defragmentation cannot repair a corrupt store: start the member, and follow " +
  "docs/operating/one-member.md";

export const defrag: UtlCommand = {
  usage: "--data-dir <path>",
  arity: [0, 0],
  examples: [
    {
      line: "etcdutl defrag --data-dir /var/lib/holdfast/m1",
      says: "return free space to the file system",
    },
  ],
  flags: [
    DATA_DIR_FLAG,
    switchFlag(
      "value-compression",
      "compress all values, or with =false none, which restores format 1; default: as the store is",
    ),
  ],
  run: ({ io }, _args, flags) => defragment(flags, io),
};

async function defragment(flags: Flags, io: CliOutput): Promise<void> {
  const dataDirectory = flags.text("data-dir");
  const compresses = flags.isGiven("value-compression") ? flags.on("value-compression") : undefined;
  const options = { dataDirectory, timeoutMs: flags.durationMs("timeout"), compresses };
  const log = lineWriter({ ...io, stderr: (text) => io.stderr(withRealPaths(text)) });
  try {
    await withStore({ ...options, isReadOnly: false }, io, async (backend, paths) => {
      const before = backend.sizeBytes().total;
      log("defragmenting", { path: paths.store, "current-db-size-bytes": before });
      await keepOtherStore(hostDisk, paths.root);
      await linkStore(hostDisk, paths.root);
      const others = await pruneOtherStores(hostDisk, paths.root, backend, () => Promise.resolve());
      for (const { path, keptBecause: reason } of others) {
        if (reason === undefined) log("deleted a copy of the store", { path });
        else log("kept another store file, whose data is not served", { path, reason });
      }
      await backend.defragment();
      await recordFormat(hostDisk, paths, backend.compression);
      await linkStore(hostDisk, paths.root);
      const after = backend.sizeBytes().total;
      log("finished defragmenting", {
        path: paths.store,
        "current-db-size-bytes-diff": after - before,
        "current-db-size-bytes": after,
      });
    });
  } catch (error) {
    const reason = explainFileError(error, dataDirectory).message;
    const advice = isStoreDamage(error) ? `; ${DAMAGE_ADVICE}` : "";
    throw new CliError(`Failed to defragment etcd data[${dataDirectory}] (${reason})${advice}`);
  }
}
