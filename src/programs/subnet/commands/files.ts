import { mkdir, readFile, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { ignoring } from "#base";
import { replaceFile } from "#host/replace-file";
import type { Files } from "../agent/ports.ts";

export const systemFiles: Files = {
  read: (path) => readFile(path, "utf8").catch(ignoring("ENOENT")),
  async write(path, text) {
    await mkdir(dirname(path), { recursive: true });
    replaceFile(path, text, { mode: 0o644 });
  },
  remove: (path) => rm(path, { force: true }),
};
