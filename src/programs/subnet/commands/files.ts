import { mkdir, open, readFile, rename, rm } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Files } from "../agent/ports.ts";

/** Syncs a file after writing `text` to it, or a directory. */
async function sync(path: string, text?: string): Promise<void> {
  const handle = await open(path, text === undefined ? "r" : "w", 0o644);
  try {
    if (text !== undefined) await handle.writeFile(text);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

export const systemFiles: Files = {
  async read(path) {
    try {
      return await readFile(path, "utf8");
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
      throw error;
    }
  },
  async write(path, text) {
    const directory = dirname(path);
    const temporary = join(directory, `.${basename(path)}`);
    await mkdir(directory, { recursive: true });
    await sync(temporary, text);
    await rename(temporary, path);
    await sync(directory);
  },
  remove: (path) => rm(path, { force: true }),
};
