import { mkdir, readFile, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { replaceFile } from "#host/replace-file";
import type { Files } from "../agent/ports.ts";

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
    await mkdir(dirname(path), { recursive: true });
    replaceFile(path, text, { mode: 0o644 });
  },
  remove: (path) => rm(path, { force: true }),
};
