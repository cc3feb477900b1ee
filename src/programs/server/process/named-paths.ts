/**
 * Waits at startup until the paths in the flags respond, and reports any whose file system hangs.
 * Startup later accesses some of them synchronously, and a hang at that point would block logging
 * and signal handling.
 *
 * The logs and the backup location are not waited for, since a member can serve without them.
 */
import { reachFileSystem, reportingHang } from "#host";
import { isS3Url } from "#s3/location";
import { needsInitialCluster } from "../config/bootstrap-checks.ts";
import type { ServerConfig } from "../config/config.ts";
import { FLAGS, type FlagName } from "../config/flag-table.ts";

interface NamedPath {
  readonly flag: string;
  readonly path: string;
}

/** The files and directories without which a member cannot start. */
export function neededPaths(config: ServerConfig): NamedPath[] {
  const given = FLAGS.filter(({ path }) => path === "input" || path === "store").map(
    ({ name }) => ({ flag: name, path: String(config.flags[name as FlagName]) }),
  );
  const keys = [...config.flags["auth-token"].matchAll(/,(?:priv|pub)-key=([^,]*)/g)];
  const sockets = (["client", "client-http", "peer", "metrics"] as const).flatMap((port) => {
    const flag = `listen-${port}-urls` as const;
    return config.flags[flag].map((url) => ({
      flag,
      path: /^unixs?:\/\/(.*)/.exec(url)?.[1] ?? "",
    }));
  });
  return [
    { flag: "data-dir", path: config.dataDirectory },
    ...given.filter(({ flag }) => flag !== "data-dir"),
    ...keys.map(([, path = ""]) => ({ flag: "auth-token", path })),
    ...sockets,
  ].filter(({ path }) => path !== "");
}

function hangText({ flag, path }: NamedPath): string {
  return `waiting for --${flag} ${path}: its file system does not respond; check the mount`;
}

/**
 * Waits for each needed path to respond. They are checked one at a time, since each hung request
 * occupies a thread of libuv's pool.
 */
export async function awaitPaths(
  config: ServerConfig,
  warn: (text: string) => void,
): Promise<void> {
  const reach = async (paths: readonly NamedPath[]): Promise<void> => {
    for (const named of paths) {
      await reportingHang(reachFileSystem(named.path), () => warn(hangText(named)));
    }
  };
  await reach(neededPaths(config));
  if (!needsInitialCluster(config)) return;
  const discovery = (["discovery-cacert", "discovery-cert", "discovery-key"] as const)
    .map((flag) => ({ flag, path: config.flags[flag] }))
    .filter(({ path }) => path !== "");
  await reach(discovery);
  // Report a hang, but do not wait: a member that joins a running cluster never reads these paths.
  const restore = (["initial-restore-from", "initial-restore-identity"] as const)
    .map((flag) => ({ flag, path: config.flags[flag] }))
    .filter(({ path }) => path !== "" && !isS3Url(path));
  void reach(restore);
}
