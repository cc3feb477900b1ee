/**
 * Rebuilds the target state: takes the newest snapshot before the target, and applies the archived
 * WAL to it entry by entry, as a member would.
 *
 * Each file is verified: a snapshot by its SHA-256, a WAL file by its checksums and its end marker.
 * Each must also follow its predecessor in index, term, revision and cluster incarnation. A file
 * that fails is refused by name.
 *
 * Log entries also carry the state digests that members compare with each other. The rebuilt state
 * is checked against each of them.
 */
import { closing } from "#base";
import { CLUSTER_INCARNATION } from "#apply";
import type { Backend } from "#backend";
import { DigestingBackend } from "#integrity";
import { importStore, openBboltSnapshot, Replay, requestOf, writeChunks } from "#datadir";
import { type Digests, type Disk, type ReadableFile, type Timers, yieldToLoop } from "#io";
import { type LogPoint, ArchiveReader, WalCorrupt } from "#wal";
import { type Entry, EntryType, readEntryDigest } from "#wire";
import type { RestorePlan, RestoreTarget, SegmentFile } from "../location/chain.ts";
import { BackupRefused } from "../errors.ts";
import { fetchSegments, withAlias } from "./fetch-files.ts";
import type { BackupLocation } from "../location/location.ts";
import type { SegmentFileName } from "../format/names.ts";
import { decodeNote } from "../format/segment-note.ts";
import { withChecksum } from "../format/snapshot-file.ts";
import { FileSnapshotReader } from "../format/snapshot-reader.ts";

const FETCHED = "fetched.db";

export interface MaterializeOptions {
  readonly disk: Disk;
  readonly timers: Timers;
  readonly digests: Digests;
  readonly openBackend: (directory: string) => Promise<Backend>;
  readonly location: BackupLocation;
  readonly plan: RestorePlan;
  readonly target: RestoreTarget;
  /** Skips checking the rebuilt state against the digests in the log. */
  readonly skipDigests?: boolean;
  /** Working directory for a store and a snapshot of it. Emptied first; the caller removes it. */
  readonly scratch: string;
}

export interface Replayed {
  readonly revision: number;
  /** The number of log entries applied on top of the snapshot. */
  readonly entries: number;
  /** The number of digests in the log that matched the rebuilt state. */
  readonly digestsCompared: number;
}

export interface Materialized extends Replayed {
  /**
   * The path of the resulting snapshot file, which has a checksum. It is either the backup itself
   * or a file in the scratch directory.
   */
  readonly path: string;
}

interface FetchedSnapshot {
  /** Where the file is on this host. */
  readonly path: string;
  /** Its name in the backup location, for messages. `disk` opens it by this name too. */
  readonly snapshotPath: string;
  readonly disk: Disk;
}

/**
 * Builds one snapshot file of the target state. Like `fetchSnapshot` and `replaySegments`, it
 * rejects with a disk error, or with an error that identifies the bad file: BackupRefused,
 * SnapshotCorrupt, SnapshotRefused or WalCorrupt.
 */
export async function materialize(options: MaterializeOptions): Promise<Materialized> {
  const { disk, digests, timers, plan, scratch } = options;
  const fetched = await fetchSnapshot(options);
  if (plan.segments.length === 0) {
    return { path: fetched.path, revision: plan.snapshot.revision, entries: 0, digestsCompared: 0 };
  }
  const directory = `${scratch}/store`;
  await importStore({ ...options, ...fetched, directory });
  return closing(options.openBackend(directory), async (backend) => {
    const replayed = await replaySegments(options, backend);
    const path = `${scratch}/snapshot.db`;
    const { snapshot } = await openBboltSnapshot({ backend, timers }, "hidden checkpoints");
    try {
      await writeChunks(disk, path, withChecksum(snapshot.read(0), digests.sha256()), {
        syncs: false,
      });
    } finally {
      snapshot.close();
    }
    return { ...replayed, path };
  });
}

/** Verifies the plan's snapshot, after copying it to `scratch` unless it is a plain local file. */
export async function fetchSnapshot(options: MaterializeOptions): Promise<FetchedSnapshot> {
  const { location, plan, scratch } = options;
  for (const { path } of [plan.snapshot, ...plan.segments]) location.requireIdentity(path);
  const inPlace = location.plainPathOf(plan.snapshot.path);
  if (inPlace === undefined || plan.segments.length > 0) {
    if (await options.disk.exists(scratch)) await options.disk.remove(scratch);
    await options.disk.makeDirectory(scratch, 0o700);
  }
  const path = inPlace ?? `${scratch}/${FETCHED}`;
  if (inPlace === undefined) {
    await writeChunks(options.disk, path, location.read(plan.snapshot.path), { syncs: false });
  }
  const snapshotPath = location.store.describe(plan.snapshot.path);
  const disk = withAlias(options.disk, snapshotPath, path);
  await checkIntact({ ...options, disk }, snapshotPath);
  return { path, snapshotPath, disk };
}

/**
 * Applies and commits the plan's WAL files to the store that was imported from its snapshot.
 * Removes the copy that `fetchSnapshot` made, to free its space.
 */
export async function replaySegments(
  options: MaterializeOptions,
  backend: Backend,
): Promise<Replayed> {
  const copy = `${options.scratch}/${FETCHED}`;
  if (await options.disk.exists(copy)) await options.disk.remove(copy);
  return await new Rebuild(options, new DigestingBackend(backend)).run();
}

/** Checks the snapshot's SHA-256, and that its content matches its file name. */
async function checkIntact(
  { disk, digests, plan }: MaterializeOptions,
  path: string,
): Promise<void> {
  const reader = new FileSnapshotReader(await disk.open(path, "read"), digests.sha256());
  const { applied, revision } = await closing(reader, () => reader.facts());
  if (applied.index !== plan.snapshot.index) {
    throw new BackupRefused(
      `backup ${path} holds index ${applied.index}, its name says ${plan.snapshot.index}; ` +
        "move it out of the location",
    );
  }
  checkRevision(path, revision, plan.snapshot.revision);
}

class Rebuild {
  readonly #options: MaterializeOptions;
  readonly #backend: DigestingBackend;
  #entries = 0;
  #digestsCompared = 0;
  /**
   * State digests are not checked from this index on. It is set at a membership change, which a
   * replay does not reproduce exactly.
   */
  #uncheckedFrom = Number.POSITIVE_INFINITY;
  /**
   * The index of the latest membership change. Digest checks can resume only from a digest taken at
   * or after this index.
   */
  #lastChange = 0;
  #hasMemberChange = false;

  constructor(options: MaterializeOptions, backend: DigestingBackend) {
    this.#options = options;
    this.#backend = backend;
  }

  async run(): Promise<Replayed> {
    const { location, timers, plan, target } = this.#options;
    const snapshotPath = location.store.describe(plan.snapshot.path);
    const replay = await Replay.open(this.#backend, () => yieldToLoop(timers));
    checkRevision(snapshotPath, replay.revision, plan.snapshot.revision);
    let revision = plan.snapshot.revision;
    for await (const { segment, file } of fetchSegments(this.#options, plan.segments)) {
      try {
        await this.#apply(replay, segment, file, revision);
      } catch (error) {
        if (!(error instanceof WalCorrupt)) throw error;
        throw new WalCorrupt(
          error,
          "if other members have backups there, move this file out of the location and try " +
            "again; otherwise use another copy of it, or discard its writes with --to-revision " +
            `${revision}`,
        );
      }
      revision = segment.revision;
    }
    if (target.revision !== undefined) {
      checkRevision(
        `${plan.directory}/${plan.segments.at(-1)?.name}`,
        replay.revision,
        target.revision,
      );
    }
    return {
      revision: replay.revision,
      entries: this.#entries,
      digestsCompared: this.#digestsCompared,
    };
  }

  async #apply(
    replay: Replay,
    segment: SegmentFile,
    file: ReadableFile,
    revisionBefore: number,
  ): Promise<void> {
    const { target } = this.#options;
    const reader = await ArchiveReader.open(file);
    this.#checkHead(file, reader, segment, revisionBefore);
    let last: LogPoint = reader.head.after;
    this.#checkSameTerm(file, last);
    for await (const entries of reader.batches()) {
      for (const entry of entries) this.#checkSameTerm(file, entry);
      last = entries.at(-1) ?? last;
      const before = this.#backend.applied.index;
      await replay.apply(entries, target.revision);
      this.#entries += this.#backend.applied.index - before;
      for (const entry of entries) this.#checkDigest(file, entry);
    }
    if (last.index !== segment.last) {
      throw new BackupRefused(
        `backup ${file.path} ends at entry ${last.index}, its name says ${segment.last}`,
      );
    }
    if (replay.revision === target.revision) return;
    checkRevision(file.path, replay.revision, segment.revision);
  }

  #checkHead(
    file: ReadableFile,
    { head }: ArchiveReader,
    segment: SegmentFileName,
    revisionBefore: number,
  ): void {
    const note = decodeNote(head.note);
    if (note === undefined) {
      throw new BackupRefused(
        `backup ${file.path} has an unknown format; it may be from a newer version`,
      );
    }
    const known = this.#backend.get("cluster", CLUSTER_INCARNATION)?.toString() ?? "";
    // An empty incarnation matches any other: the cluster may have been assigned one later.
    if (note.incarnation !== known && note.incarnation !== "" && known !== "") {
      throw new BackupRefused(
        `backup ${file.path} belongs to incarnation "${note.incarnation}" of a cluster, ` +
          `${this.#options.plan.snapshot.name} to "${known}": they cannot be combined; move the ` +
          "files of each incarnation into a separate directory",
      );
    }
    if (head.after.index + 1 !== segment.first) {
      throw new BackupRefused(
        `backup ${file.path} begins with entry ${head.after.index + 1}, its name says ` +
          `${segment.first}`,
      );
    }
    // If the file overlaps what is already applied, it may start at a lower revision.
    const overlaps = head.after.index < this.#backend.applied.index;
    if (overlaps ? note.revision > revisionBefore : note.revision !== revisionBefore) {
      throw new BackupRefused(
        `backup ${file.path} starts at revision ${note.revision}, but the preceding files end at ` +
          `${revisionBefore}`,
      );
    }
  }

  /**
   * If `entry` carries a state digest, compares it with the rebuilt state. The digest describes the
   * state at an index before the entry.
   */
  #checkDigest(file: ReadableFile, entry: Entry): void {
    const { chain, applied } = this.#backend;
    const { index, data } = entry;
    if (index > applied.index || this.#options.skipDigests === true) return;
    if (this.#changesMembers(entry)) {
      this.#uncheckedFrom = Math.min(this.#uncheckedFrom, index);
      this.#lastChange = index;
    }
    const entryDigest = entry.type === EntryType.NORMAL ? readEntryDigest(data) : undefined;
    if (entryDigest === undefined) return;
    if (entryDigest.index >= this.#uncheckedFrom) {
      // Adopt the cluster's digest after a membership change, and resume checking from there.
      const isAfterAll = entryDigest.index >= this.#lastChange;
      if (isAfterAll && chain.adopt(entryDigest)) this.#uncheckedFrom = Number.POSITIVE_INFINITY;
      return;
    }
    const agrees = chain.agrees(entryDigest);
    if (agrees === true) this.#digestsCompared += 1;
    if (agrees !== false) return;
    throw new BackupRefused(
      `backup ${file.path} fails the state digest check at entry ${entryDigest.index}, against ` +
        `the digest in entry ${index}: this file or an earlier one is corrupt; try another ` +
        "member's backups first; as a last resort, --skip-hash-check restores it anyway",
    );
  }

  #changesMembers(entry: Entry): boolean {
    if (entry.type !== EntryType.NORMAL) this.#hasMemberChange = true;
    if (!this.#hasMemberChange) return false;
    return (
      entry.type !== EntryType.NORMAL || requestOf(entry)?.operation.kind === "memberAttributesSet"
    );
  }

  /**
   * Checks that the file has the store's term at the applied index. In Raft, two logs with the same
   * term at an index are identical up to that index.
   */
  #checkSameTerm(file: ReadableFile, { index, term }: LogPoint): void {
    const { applied } = this.#backend;
    if (index !== applied.index || term === applied.term) return;
    throw new BackupRefused(
      `backup ${file.path} has term ${term} for entry ${index}, but the preceding files have ` +
        `term ${applied.term}: they belong to different logs`,
    );
  }
}

function checkRevision(path: string, found: number, wanted: number): void {
  if (found === wanted) return;
  throw new BackupRefused(
    `backup ${path} ends at revision ${found}, expected ${wanted}: it does not match its ` +
      "name, or does not follow the preceding files",
  );
}
