/** Computes a file's SHA-256 on a thread of its own (hash-thread.ts). */
import { SupervisedThread } from "#thread";
import type { HashMethods } from "./hash-thread.ts";

/** Hashes the first `bytes` of a file, or all of a shorter file. Rejects on a disk error. */
export function sha256OfFile(path: string, bytes: number): Promise<Uint8Array> {
  const thread = new SupervisedThread<HashMethods>({
    feature: "checksum",
    entry: ["hash-thread", import.meta.url],
  });
  return thread.call("sha256", [path, bytes]).finally(() => void thread.close());
}
