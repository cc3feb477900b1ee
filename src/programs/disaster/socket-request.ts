/**
 * Programs copy the data directory of a running member, and some fail on a socket. So a member
 * without an agent opens its socket only while `holdfast disaster` asks for it with a file.
 */
import { existsSync, rmSync, watch, writeFileSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { entryName, pathsOf } from "#datadir";

/** etcd and earlier releases never respond. */
const WAIT_MS = 3_000;
const POLL_MS = 50;

interface Closable {
  close(): void;
}

/** The member's side. Throws if the directory cannot be watched. */
export function openOnRequest(
  directory: string,
  open: () => Promise<Closable>,
  onError: (error: unknown) => void,
): Closable {
  const { socketRequest, agentSocket } = pathsOf(directory);
  let socket: Closable | undefined;
  let isClosed = false;
  let last = Promise.resolve();
  const update = async (): Promise<void> => {
    if (!isClosed && existsSync(socketRequest)) return void (socket ??= await open());
    socket?.close();
    socket = undefined;
  };
  const schedule = (): void => void (last = last.then(update).catch(onError));
  // A command or a member that was killed leaves these behind.
  for (const path of [socketRequest, agentSocket]) rmSync(path, { force: true });
  const watcher = watch(directory, { persistent: false }, (_, name) => {
    if (name === entryName("socketRequest")) schedule();
  }).on("error", onError);
  return {
    close: () => {
      isClosed = true;
      watcher.close();
      schedule();
    },
  };
}

/** The command's side. Runs `use` once the socket exists, or the member has had the time. */
export async function withRequestedSocket<T>(directory: string, use: () => Promise<T>): Promise<T> {
  const { socketRequest, agentSocket } = pathsOf(directory);
  // The directory's owner may be less trusted than the caller, so no link is followed.
  rmSync(socketRequest, { force: true });
  writeFileSync(socketRequest, "", { flag: "wx" });
  try {
    for (let waitedMs = 0; waitedMs < WAIT_MS && !existsSync(agentSocket); waitedMs += POLL_MS)
      await delay(POLL_MS);
    return await use();
  } finally {
    rmSync(socketRequest, { force: true });
  }
}
