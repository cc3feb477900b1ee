/** The `snapshot save` command, which downloads a member's snapshot to a file (CT-20). */
import { createHash, type Hash } from "node:crypto";
import { appendFileSync, fdatasync } from "node:fs";
import { promisify } from "node:util";
import type { MemberClient, SnapshotChunk } from "#client";
import { BackgroundSync, humanBytes } from "#base";
import { FileDraft } from "#host/replace-file";
import type { Command } from "../command.ts";
import type { Context } from "../context.ts";
import { badArgs, CliError, Exit, ProgressReporter } from "#cli";

const DIGEST_BYTES = 32;
/**
 * A database file's size is a multiple of this. A snapshot is such a file followed by a digest, so
 * the snapshot's length shows whether the digest is present.
 */
const SECTOR_BYTES = 512;
const FILE_MODE = 0o600;
const SYNC_BYTES = 16 * 1024 * 1024;

export const snapshotSave: Command = {
  usage: "<file>",
  description:
    "Saves a snapshot of one member's store, for `etcdutl snapshot restore`. The file gets its\n" +
    "final name only after it has been verified against its SHA-256 and synced. There is no\n" +
    "timeout unless --command-timeout is given.",
  examples: [
    { line: "etcdctl snapshot save /backup/etcd.db", says: "save a snapshot of the local member" },
    {
      line: "etcdctl --endpoints=10.10.1.11:2379 snapshot save etcd.db",
      says: "save a snapshot of another member; give exactly one endpoint",
    },
  ],
  flags: [],
  run: async (context, args) => {
    const [path] = args;
    if (path === undefined || args.length > 1) {
      throw badArgs("snapshot save expects one argument <filename>");
    }
    const client = await context.client();
    const [endpoint, ...others] = client.endpoints;
    if (endpoint === undefined || others.length > 0) {
      const all = context.flags.list("endpoints").join(" ");
      throw failed(`snapshot must be requested to one selected node, not multiple [${all}]`);
    }
    const version = await save(context, client.at(endpoint), path);
    context.out(`Snapshot saved at ${path}\n`);
    if (context.minor >= 6 && version !== "") context.out(`Server version ${version}\n`);
  },
};

async function save(context: Context, member: MemberClient, path: string): Promise<string> {
  const draft = openDraft(path);
  const size = { bytes: 0 };
  try {
    const version = await fetchInto(context, member, draft.descriptor, size);
    draft.commit();
    if (draft.ownerProblem !== undefined) context.io.stderr(`warning: ${draft.ownerProblem}\n`);
    return version;
  } catch (error) {
    throw error instanceof CliError
      ? error
      : failed(saveErrorText(error as Error, path, size.bytes));
  } finally {
    draft[Symbol.dispose]();
  }
}

function openDraft(path: string): FileDraft {
  try {
    return new FileDraft(path, { mode: FILE_MODE, suffix: ".part" });
  } catch (thrown) {
    const error = thrown as NodeJS.ErrnoException;
    if (error.syscall === undefined) throw failed(error.message);
    throw failed(`could not open ${path}.part (${goText(error)})`);
  }
}

/** Adds the local path to a write or sync error, so that nobody suspects the member's disk. */
function saveErrorText(error: NodeJS.ErrnoException, path: string, bytes: number): string {
  const isWrite = ["write", "fsync", "fdatasync"].includes(error.syscall ?? "");
  if (!isWrite) return error.message;
  const need = error.code === "ENOSPC" ? `; the snapshot needs ${humanBytes(bytes)}` : "";
  return `could not write snapshot: ${goText(error, `${path}.part`)}${need}`;
}

/** Formats the error as Go does: `open /nope/s.db.part: no such file or directory`. */
function goText(error: NodeJS.ErrnoException, path = error.path): string {
  const [, what = error.message] = /^[A-Z]+: ([^,]*),/.exec(error.message) ?? [];
  return `${error.syscall} ${path}: ${what}`;
}

/** Downloads and verifies the snapshot, and notes its `size`. Returns the storage version. */
async function fetchInto(
  context: Context,
  member: MemberClient,
  descriptor: number,
  size: { bytes: number },
): Promise<string> {
  const { io, flags } = context;
  // The transfer has no timeout by default, but an unreachable member fails at once.
  const limit = flags.isGiven("command-timeout") ? { timeoutMs: context.timeoutMs } : {};
  const options = { failFast: true, ...limit };
  const now = (): number => performance.now();
  const bar = new ProgressReporter(io, { what: "fetching snapshot", total: 0, unit: "bytes", now });
  const check = new TrailingDigest();
  // Sync during the transfer. Otherwise all data would be flushed at the end, which takes longer.
  const sync = new BackgroundSync(() => promisify(fdatasync)(descriptor));
  let syncAt = SYNC_BYTES;
  let version = "";
  try {
    for await (const chunk of await member.snapshot(options)) {
      size.bytes = totalOf(check.bytes + chunk.blob.length, chunk);
      appendFileSync(descriptor, chunk.blob);
      check.take(chunk.blob);
      if (check.bytes >= syncAt) {
        syncAt += SYNC_BYTES;
        sync.begin();
      }
      version = chunk.version || version;
      bar.show(check.bytes, size.bytes);
    }
  } finally {
    bar.end();
    await sync.settled();
  }
  await sync.finished();
  check.verify();
  return version;
}

function totalOf(done: number, { remainingBytes }: SnapshotChunk): number {
  return done + remainingBytes;
}

/** Verifies that a stream's last 32 bytes are the SHA-256 of everything before them. */
export class TrailingDigest {
  readonly #hash: Hash = createHash("sha256");
  #tail: Buffer = Buffer.alloc(0);
  bytes = 0;

  /** Adds a chunk. The caller may reuse `blob` afterwards. */
  take(blob: Buffer): void {
    this.bytes += blob.length;
    const isShort = blob.length < DIGEST_BYTES;
    if (!isShort) this.#hash.update(this.#tail);
    const all = isShort ? Buffer.concat([this.#tail, blob]) : blob;
    const cut = Math.max(0, all.length - DIGEST_BYTES);
    this.#hash.update(all.subarray(0, cut));
    this.#tail = Buffer.from(all.subarray(cut));
  }

  /** Throws CliError if the snapshot is truncated or corrupt. */
  verify(): void {
    if (this.bytes % SECTOR_BYTES !== DIGEST_BYTES) {
      throw failed(`sha256 checksum not found [bytes: ${this.bytes}]`);
    }
    const found = this.#hash.digest();
    if (found.equals(this.#tail)) return;
    throw failed(
      `the snapshot of ${humanBytes(this.bytes)} was corrupted in transit: its SHA-256 is ` +
        `${found.toString("hex")}, expected ${this.#tail.toString("hex")}; try again`,
    );
  }
}

/** An error with the exit code that etcdctl uses when a snapshot could not be saved. */
function failed(message: string): CliError {
  return new CliError(message, Exit.INTERRUPTED);
}
