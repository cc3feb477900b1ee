/**
 * Detects a running process of Holdfast 0.1, which takes no file lock. It marks its data directory
 * by listening on a unix socket in `<directory>/lock/`.
 */
import { readdirSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { withSocketPath } from "./socket-path.ts";

/** Whether a process listens in `lockDirectory`. Removes stale sockets. */
export async function hasSocketHolder(lockDirectory: string): Promise<boolean> {
  const names = readdirSync(lockDirectory).filter((name) => /\.sock(\.tmp)?$/.test(name));
  for (const name of names) {
    if (await withSocketPath(lockDirectory, name, isListening)) return true;
    rmSync(join(lockDirectory, name), { force: true });
  }
  return false;
}

/**
 * Whether a process listens on the unix socket. This also detects a suspended process, since the
 * kernel accepts the connection. An unexpected error yields true, so that two processes never open
 * the same directory.
 */
function isListening(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ path }, () => {
      socket.destroy();
      resolve(true);
    });
    socket.on("error", ({ code }: NodeJS.ErrnoException) => {
      resolve(code !== "ECONNREFUSED" && code !== "ENOENT");
    });
  });
}
