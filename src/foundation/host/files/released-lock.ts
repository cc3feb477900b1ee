/**
 * Detects a running process of Holdfast 0.1, which takes no file lock. It marks its data directory
 * by listening on a unix socket in `<directory>/lock/`, and its WAL directory not at all.
 */
import { constants, readdirSync, readFileSync, readlinkSync, realpathSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { dirname, join } from "node:path";
import { unlessCode } from "#base";
import { IS_LINUX } from "#native";
import { withSocketPath } from "./socket-path.ts";

/** A lock holder that accepts a connection but is silent this long is suspended, not dead. */
const RESPONSE_MS_MAX = 500;
const NOT_LISTENING = new Set(["ECONNREFUSED", "ENOENT", "ECONNRESET", "EPIPE"]);

/** Describes the process that listens in `lockDirectory`, if any. Removes stale sockets. */
export async function findSocketHolder(lockDirectory: string): Promise<string | undefined> {
  const names = readdirSync(lockDirectory).filter((name) => /\.sock(\.tmp)?$/.test(name));
  for (const name of names) {
    const holder = await withSocketPath(lockDirectory, name, probe);
    if (holder !== undefined) return holder;
    rmSync(join(lockDirectory, name), { force: true });
  }
  return undefined;
}

/** The holder responds with `holding <pid>` or `starting <pid>`. */
function probe(path: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    const silent = "a process that does not respond";
    let text = "";
    const socket = connect({ path });
    const done = (holder: string | undefined): void => {
      clearTimeout(limit);
      socket.destroy();
      resolve(holder);
    };
    const limit = setTimeout(() => done(silent), RESPONSE_MS_MAX);
    socket.on("data", (chunk: Buffer) => (text += chunk.toString("latin1")));
    socket.on("end", () => {
      const pid = /^(?:holding|starting) (\d+)/.exec(text)?.[1];
      done(pid === undefined ? undefined : `process ${pid}`);
    });
    socket.on("error", ({ code = "" }: NodeJS.ErrnoException) => {
      done(NOT_LISTENING.has(code) ? undefined : silent);
    });
  });
}

/** Describes a visible process that has a WAL segment in `directory` open for writing, if any. */
export function findWalWriter(directory: string): string | undefined {
  // Holdfast 0.1 ran only on Linux.
  if (!IS_LINUX) return undefined;
  if (!readdirSync(directory).some((name) => name.endsWith(".wal"))) return undefined;
  const real = realpathSync(directory);
  for (const pid of readdirSync("/proc").filter((name) => /^\d+$/.test(name))) {
    for (const fd of ifVisible(() => readdirSync(`/proc/${pid}/fd`)) ?? []) {
      const path = ifVisible(() => readlinkSync(`/proc/${pid}/fd/${fd}`)) ?? "";
      if (!path.endsWith(".wal") || dirname(path) !== real) continue;
      const info = ifVisible(() => readFileSync(`/proc/${pid}/fdinfo/${fd}`, "latin1")) ?? "";
      const flags = Number.parseInt(/^flags:\s*(\d+)/m.exec(info)?.[1] ?? "0", 8);
      if ((flags & (constants.O_WRONLY | constants.O_RDWR)) !== 0) return `process ${pid}`;
    }
  }
  return undefined;
}

/** Reads from /proc. Undefined if the process has exited or belongs to another user. */
function ifVisible<T>(read: () => T): T | undefined {
  return unlessCode(["ENOENT", "ESRCH", "EACCES", "EPERM"], read);
}
