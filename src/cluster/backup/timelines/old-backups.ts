/**
 * Infers from revisions and times whether one incarnation succeeds another. This is the fallback
 * for backups without comparable lineages: backups written by releases up to 0.5.0, and backups of
 * etcd's data. Pure.
 */
import { SAFE_BUMP } from "../limits.ts";

/** Facts derived from the names of a timeline's files. `Incarnation` explains the fields. */
export interface FileFacts {
  /** Its incarnation, and the cluster ID under which it was backed up before it had one. */
  readonly names: readonly string[];
  readonly ancestors: readonly string[] | undefined;
  readonly firstRevision: number;
  readonly firstMs: number;
  readonly lastMs: number;
  readonly lastWriteMs: number;
}

interface Backups {
  readonly revision: number;
  readonly files?: FileFacts;
}

/** A restored cluster has clearly replaced its original once the original is inactive this long. */
const REPLACED_AFTER_MS = 24 * 3_600_000;

/**
 * Returns why the first timeline may not be restored in place of the second, or undefined if it
 * may. `ranBeside` means that the second cluster still had a quorum while the first was backed up.
 */
export function inferAmbiguity(
  { files: successor }: Backups,
  { files: other, revision }: Backups,
  ranBeside: boolean,
): "unrelated" | "overlap" | "beside" | undefined {
  if (successor === undefined || other === undefined) return "unrelated";
  // Releases up to 0.4.0 recorded no ancestors, but their restores raised the revision.
  const isRelated =
    successor.ancestors?.some(
      (name) => other.names.includes(name) || other.ancestors?.includes(name),
    ) ??
    (successor.firstMs >= other.firstMs && successor.firstRevision > revision + SAFE_BUMP / 2);
  if (!isRelated) return "unrelated";
  if (successor.firstRevision <= revision) return "overlap";
  const replacedMs = successor.lastMs - REPLACED_AFTER_MS;
  const wroteBeside = other.lastWriteMs > Math.max(successor.firstMs, replacedMs);
  return wroteBeside || (ranBeside && other.lastMs > replacedMs) ? "beside" : undefined;
}
