/**
 * When root runs a command that creates files, hands those files over to the user that the service
 * runs as, so that the service can still open them.
 */
import { chownSync, existsSync, lstatSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { DATA_NAMES } from "#io";

/**
 * Recursively gives `target` the owner of `model`. Does nothing unless run as root: only root can
 * change owners, and the service's own user does not need to.
 */
export function giveOwner(model: string, target: string): void {
  if (process.getuid?.() !== 0 || !existsSync(model) || !existsSync(target)) return;
  const { uid, gid } = statSync(model);
  giveTo(target, uid, gid);
}

/** Changes the owner recursively. Symbolic links are neither changed nor followed. */
function giveTo(path: string, uid: number, gid: number): void {
  const found = lstatSync(path);
  if (found.isDirectory()) {
    for (const name of readdirSync(path)) {
      if (name !== DATA_NAMES.lostAndFound) giveTo(join(path, name), uid, gid);
    }
  }
  if (found.isSymbolicLink() || (found.uid === uid && found.gid === gid)) return;
  chownSync(path, uid, gid);
}
