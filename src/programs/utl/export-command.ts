/** `export-to-etcd`: converts a stopped member's data directory into etcd's format. */
import { openLmdbBackend, openStoreReadOnly } from "#backend";
import { CliError, type CliOutput, pathFlag } from "#cli";
import {
  type DataPlace,
  exportEtcd,
  findDataDirectory,
  isEtcdDirectory,
  pathsOf,
  finishInterrupted,
} from "#datadir";
import {
  asMemberUser,
  giveOwner,
  hostDisk,
  lockMemberDirectories,
  systemClock,
  systemTimers,
  withRealPaths,
} from "#host";
import type { UtlCommand } from "./types.ts";
import { DATA_DIR_FLAG } from "./values.ts";

export const exportToEtcd: UtlCommand = {
  usage: "--data-dir <path> [--wal-dir <path>]",
  arity: [0, 0],
  examples: [
    {
      line: "etcdutl export-to-etcd --data-dir /var/lib/etcd",
      says: "let etcd start on this member's data",
    },
  ],
  flags: [DATA_DIR_FLAG, pathFlag("wal-dir", "", "the member's --wal-dir, if it has one")],
  run: async ({ io }, _args, flags) => {
    const dataDirectory = flags.text("data-dir");
    const walDirectory = flags.text("wal-dir") || undefined;
    const { member } = pathsOf(dataDirectory);
    if (!(await hostDisk.exists(member))) {
      throw new CliError(`data-dir "${dataDirectory}" has no member: no such directory`);
    }
    const output = {
      stdout: (text: string) => io.stdout(withRealPaths(text)),
      stderr: (text: string) => io.stderr(withRealPaths(text)),
    };
    await asMemberUser({ directory: dataDirectory, walDirectory }, async (at) => {
      const paths = pathsOf(at.directory, at.walDirectory);
      const lock = await lockMemberDirectories({ ...at, dataDirectory: at.directory });
      try {
        await convert({ disk: hostDisk, paths }, output);
      } finally {
        giveOwner(paths.member, paths.member);
        giveOwner(paths.member, paths.wal);
        await lock.release();
      }
    });
  },
};

async function convert(place: DataPlace, io: CliOutput): Promise<void> {
  const { root, wal } = place.paths;
  await finishInterrupted(place);
  if (await isEtcdDirectory(hostDisk, root)) return io.stdout(`${root} is in etcd's format.\n`);
  await findDataDirectory(hostDisk, root, wal);
  const { minorVersion, suffix, warnings } = await exportEtcd({
    ...place,
    clock: systemClock,
    timers: systemTimers,
    openBackend: (directory) => openLmdbBackend({ directory }),
    openReadOnly: openStoreReadOnly,
  });
  for (const warning of warnings) io.stderr(`Warning: ${warning}\n`);
  const etcd = minorVersion === undefined ? "etcd" : `etcd 3.${minorVersion}`;
  io.stdout(
    `${root} is in etcd's format. Start ${etcd} on it with the same flags, ` +
      "except those that only Holdfast has.\n",
  );
  io.stdout(`Holdfast's files are kept as *${suffix}.\n`);
}
