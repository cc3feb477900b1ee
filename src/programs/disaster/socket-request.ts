/**
 * Opens the recovery socket on demand. Some programs that copy a data directory fail on sockets, so
 * a member without an agent opens its socket only while `holdfast disaster` keeps touching a
 * request file.
 */
import { closeSync, existsSync, futimesSync, openSync, rmSync, watch } from "node:fs";
import { rm } from "node:fs/promises";
import { setTimeout as delay } from "node:timers/promises";
import { entryName, pathsOf } from "#datadir";

/** How long to wait for the socket. etcd never opens it. */
const WAIT_MS = 3_000;
const POLL_MS = 50;
const RENEW_MS = 1_000;
/** A request expires if it is not renewed for this long, as when the command was killed. */
export const EXPIRY_MS = 10_000;

interface Closable {
  close(): void;
}

/**
 * Keeps a member's recovery socket open for as long as `directory` contains the request file that
 * `holdfast disaster` creates. Throws if the directory cannot be watched.
 */
export function openOnRequest(
  directory: string,
  open: () => Promise<Closable>,
  onError: (error: unknown) => void,
): Closable {
  const { socketRequest, agentSocket } = pathsOf(directory);
  let socket: Closable | undefined;
  let isClosed = false;
  let expiry: NodeJS.Timeout | undefined;
  let last = Promise.resolve();
  const expire = (): void => void rm(socketRequest, { force: true }).catch(onError);
  const update = async (): Promise<void> => {
    clearTimeout(expiry);
    if (!isClosed && existsSync(socketRequest)) {
      expiry = setTimeout(expire, EXPIRY_MS).unref();
      socket ??= await open();
      return;
    }
    socket?.close();
    socket = undefined;
  };
  const schedule = (): void => void (last = last.then(update).catch(onError));
  // Remove any request file and socket that a killed member left behind.
  for (const path of [socketRequest, agentSocket]) rmSync(path, { force: true });
  const watcher = watch(directory, { persistent: false }, (_, name) => {
    if (name === null || name === entryName("socketRequest")) schedule();
  }).on("error", onError);
  return {
    close: () => {
      isClosed = true;
      watcher.close();
      schedule();
    },
  };
}

/**
 * Asks the member that runs on `directory` to open its recovery socket, by creating a request file
 * there. Calls `use` as soon as the socket exists, and again while it resolves to undefined: the
 * file exists a moment before the member listens. The last call is after WAIT_MS.
 */
export async function withRequestedSocket<T>(directory: string, use: () => Promise<T>): Promise<T> {
  const { socketRequest, agentSocket } = pathsOf(directory);
  // Remove the file and create it exclusively, so that no symbolic link is followed. The
  // directory's owner may be less trusted than the caller.
  rmSync(socketRequest, { force: true });
  const file = openSync(socketRequest, "wx");
  const renewal = setInterval(() => futimesSync(file, new Date(), new Date()), RENEW_MS);
  try {
    for (const endMs = performance.now() + WAIT_MS; performance.now() < endMs;) {
      const answer = existsSync(agentSocket) ? await use() : undefined;
      if (answer !== undefined) return answer;
      await delay(POLL_MS);
    }
    return await use();
  } finally {
    clearInterval(renewal);
    closeSync(file);
    rmSync(socketRequest, { force: true });
  }
}
