/** Reaches unix sockets in directories whose paths are too long for a socket address. */
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { resolve } from "node:path";
import { closing } from "#base";
import { IS_LINUX } from "#native";
import { pinDirectory } from "./pinned-directory.ts";

/** Longest unix socket path that is used directly. Linux allows 107 bytes, macOS 103. */
const PATH_BYTES_MAX = 100;

/** Calls `use` with a short path to `directory`/`name`, which is valid until `use` settles. */
export async function withSocketPath<T>(
  directory: string,
  name: string,
  use: (path: string) => Promise<T>,
): Promise<T> {
  const path = `${directory}/${name}`;
  if (Buffer.byteLength(path) <= PATH_BYTES_MAX) return use(path);
  if (IS_LINUX) {
    return closing(pinDirectory(`${directory}/`), (pinned) => use(`${pinned.path}/${name}`));
  }
  // Use /tmp, because the path of the system's temporary directory is too long on macOS.
  const temporary = mkdtempSync("/tmp/holdfast-");
  try {
    symlinkSync(resolve(directory), `${temporary}/link`);
    return await use(`${temporary}/link/${name}`);
  } finally {
    rmSync(temporary, { recursive: true });
  }
}
