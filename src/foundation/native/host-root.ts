/** Tells the machine's own root from the root of a user namespace. */
import { existsSync, readFileSync } from "node:fs";
import { IS_LINUX } from "./platform.ts";

const UID_MAP = "/proc/self/uid_map";

/** Whether this process is root for the file systems too, which compare the ID outside. */
export function isHostRoot(): boolean {
  if (process.geteuid?.() !== 0) return false;
  if (!IS_LINUX) return true;
  // The file is missing where there are no user namespaces. A map of only 0 to 0 proves nothing,
  // since its outer ID may be that of another namespace.
  return !existsSync(UID_MAP) || /^\s*0\s+0\s+4294967295\s*$/.test(readFileSync(UID_MAP, "latin1"));
}
