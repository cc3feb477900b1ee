/**
 * Points inside a member at which it can be made to crash, and which an external signal would
 * rarely hit, such as just before a rename. They are named after etcd's failpoints, and are patched
 * into a copy of the sources from which the members run.
 */
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Copy, type Patch } from "../../support/harness/patched-copy.ts";
import { atExit, temporaryDirectory } from "../../support/harness/process.ts";

export interface Failpoint {
  readonly name: string;
  readonly file: string;
  /** The statement before which the failpoint is inserted. */
  readonly before: string;
  /** The action that makes a member reach the failpoint, if traffic alone does not. */
  readonly way?: "defragment" | "updateMember" | "stayAway";
}

const STORAGE_QUEUE = "src/cluster/member/core/replication/storage-queue.ts";
const SNAPSHOTS = "src/cluster/member/core/snapshot/snapshots.ts";
const WRITER = "src/storage/backend/store-writer.ts";
const COMPACTION = "src/state/mvcc/compaction.ts";

export const FAILPOINTS: readonly Failpoint[] = [
  {
    name: "raftBeforeSave",
    file: STORAGE_QUEUE,
    before: "this.#options.log\n      .append(entries",
  },
  { name: "raftAfterSave", file: STORAGE_QUEUE, before: "write.isDone = true;" },
  {
    name: "raftBeforeSend",
    file: "src/cluster/member/core/replication/ready-loop.ts",
    before: "this.#send(ready.messages);",
  },
  {
    name: "raftBeforeSaveSnap",
    file: SNAPSHOTS,
    before: "await wal.installSnapshot({ index, term, confState });",
    way: "stayAway",
  },
  {
    name: "raftAfterSaveSnap",
    file: SNAPSHOTS,
    before: "await loop.allApplied(",
    way: "stayAway",
  },
  {
    name: "raftBeforeApplySnap",
    file: SNAPSHOTS,
    before: "await installStore(",
    way: "stayAway",
  },
  {
    name: "applyBeforeOpenSnapshot",
    file: SNAPSHOTS,
    before: "const backend = await openBackend(paths.store, { isChecked: true });",
    way: "stayAway",
  },
  {
    name: "raftAfterApplySnap",
    file: SNAPSHOTS,
    before: "state.replace(local, confStateOf(local), how.keepsReplaced);",
    way: "stayAway",
  },
  {
    name: "raftBeforeWALRelease",
    file: "src/cluster/member/core/log/log-releaser.ts",
    before: "await wal.purge(segmentsMax);",
  },
  {
    name: "beforeApplyOneConfChange",
    file: "src/cluster/member/core/entry-applier.ts",
    before: "this.#options.cluster.changes.apply(entry);",
    way: "updateMember",
  },
  {
    name: "beforeStartDBTxn",
    file: WRITER,
    before: "await writeTransaction(environment, operations",
  },
  {
    name: "beforeCommit",
    file: "src/storage/backend/lmdb-transaction.ts",
    before: "const slice = this.#lastSlice(lastOperation());",
  },
  { name: "afterCommit", file: WRITER, before: "this.file.committed();" },
  {
    name: "defragBeforeCopy",
    file: WRITER,
    before: 'await copier.call("rewrite", copy);',
    way: "defragment",
  },
  {
    name: "defragBeforeRename",
    file: WRITER,
    before: "await rename(draft, target);",
    way: "defragment",
  },
  {
    name: "defragBeforeRemove",
    file: WRITER,
    before: "for (const name of [old.path, `${old.path}-lock`])",
    way: "defragment",
  },
  {
    name: "compactBeforeCommitScheduledCompact",
    file: COMPACTION,
    before: 'this.#backend.put("meta", SCHEDULED, lowestKey(revision));',
  },
  {
    name: "compactBeforeCommitBatch",
    file: COMPACTION,
    before: "for (const key of this.#coldKeys.splice(0)) this.#delete(key);",
  },
  {
    name: "compactBeforeSetFinishedCompact",
    file: COMPACTION,
    before: 'this.#backend.put("meta", FINISHED, lowestKey(this.revision));',
  },
  {
    name: "beforeSendWatchResponse",
    file: "src/state/watch/delivery.ts",
    before: "const { parts } = rest;",
  },
];

export function patchOf({ name, file, before }: Failpoint): Patch {
  return { file, search: before, replace: `globalThis.failpoint("${name}"); ${before}` };
}

export class Failpoints {
  /** Cluster options that make the members run with failpoints. */
  readonly options: { readonly root: string; readonly env: Readonly<Record<string, string>> };
  readonly #copy = new Copy();
  readonly #directory = temporaryDirectory("failpoints");

  constructor() {
    atExit(() => this.#copy.dispose());
    this.#copy.apply(FAILPOINTS.map(patchOf));
    const hook = pathToFileURL(join(import.meta.dirname, "failpoint-hook.ts")).href;
    const env = { HOLDFAST_FAILPOINTS: this.#directory, NODE_OPTIONS: `--import=${hook}` };
    this.options = { root: this.#copy.root, env };
  }

  /** The next member that reaches the failpoint crashes. */
  arm({ name }: Failpoint): void {
    writeFileSync(join(this.#directory, name), "");
  }

  isMet({ name }: Failpoint): boolean {
    return existsSync(join(this.#directory, `${name}.met`));
  }

  /** Disables the failpoint. Returns whether a member reached it. */
  disarm(point: Failpoint): boolean {
    const path = join(this.#directory, point.name);
    rmSync(path, { force: true });
    const wasMet = this.isMet(point);
    rmSync(`${path}.met`, { force: true });
    return wasMet;
  }

  dispose(): void {
    this.#copy.dispose();
  }
}
