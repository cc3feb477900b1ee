import { mkdir, readFile, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { ignoring } from "#base";
import { userText } from "#base/user-text";
import { replaceFile } from "#host/replace-file";
import type { Files } from "../agent/ports.ts";

export const systemFiles: Files = {
  async read(path) {
    const bytes = await readFile(path).catch(ignoring("ENOENT"));
    return bytes && userText(bytes, path, { replacesInvalid: true });
  },
  async write(path, text) {
    await mkdir(dirname(path), { recursive: true });
    replaceFile(path, text, { mode: 0o644 });
  },
  remove: (path) => rm(path, { force: true }),
};
