/** Resolves paths that go through a descriptor, for a user who cannot search their ancestors. */
import { readlinkSync, realpathSync } from "node:fs";
import { resolve } from "node:path";
import { unlessCode } from "#base";

const DESCRIPTOR = /(\/proc\/self\/fd\/\d+)(?:\/\.(?![\w.-]))?/g;

/** Replaces each path of an open descriptor in `text` by that of its file. */
export function withRealPaths(text: string): string {
  return text.replace(
    DESCRIPTOR,
    (_, path: string) => unlessCode(["ENOENT"], () => readlinkSync(path)) ?? path,
  );
}

/** Like `realpathSync`. If that is not permitted, only a descriptor in the path is resolved. */
export function realPathOf(path: string): string {
  return unlessCode(["EACCES"], () => realpathSync(path)) ?? resolve(withRealPaths(path));
}
