/**
 * Chooses the compaction mode of a member that an agent runs. Its flags cannot know how the cluster
 * ran before, so the fleet record decides, and the flags only ask for a change. Pure.
 */
import { parseJsonObject, SPACE_RETENTION_MS } from "#base";
import { boolean, literal, matches, number, object, union } from "#schema";
import type { CompactionRequest, Retention } from "../../core/common/settings.ts";

/** "unknown" keeps all history, as "off" does, in a cluster that may have compacted before. */
export type CompactionMode = Retention | { readonly mode: "unknown" };

const RETENTION = union(
  object({ mode: literal("off") }),
  object({ mode: literal("revision"), revisions: number }),
  object({ mode: literal("periodic"), periodMs: number }),
  object({ mode: literal("space"), periodMs: number }),
);
export const COMPACTION_MODE = union(RETENTION, object({ mode: literal("unknown") }));

export const COMPACTION_REQUEST = object({ retention: RETENTION, namesMode: boolean });

/** The mode of a new fleet. */
export const DEFAULT_MODE: Retention = { mode: "space", periodMs: SPACE_RETENTION_MS };

/** What the member's store shows about compaction for space. */
export type SpaceEvidence = "current" | "outdated" | "none";

/** The mode in the fleet record's row, if it has one. */
export function recordedMode(row: string | undefined): CompactionMode | undefined {
  const mode = row === undefined ? undefined : parseJsonObject(row)?.["compaction"];
  return matches(COMPACTION_MODE, mode) ? mode : undefined;
}

/**
 * The mode that `request` asks for in place of `current`. A retention alone means periodic mode to
 * etcd, but must not switch from another mode: in place of `space`, that deletes all older history.
 */
export function requestedMode(
  { retention, namesMode }: CompactionRequest,
  current: CompactionMode,
): Retention | undefined {
  if (namesMode || retention.mode !== "periodic") return retention;
  if (current.mode === "space") return { mode: "space", periodMs: retention.periodMs };
  return current.mode === "revision" ? undefined : retention;
}

/**
 * The mode until the fleet has recorded one: that with which the member ran before. `ofVoters` is
 * the mode that the other voters run with. The member's store does not show the retention.
 */
export function inheritedMode(
  request: CompactionRequest | undefined,
  evidence: SpaceEvidence,
  ofVoters?: Retention,
): CompactionMode {
  const before = ofVoters ?? { mode: evidence === "none" ? "off" : "unknown" };
  if (request === undefined) return before;
  // In this mode followers compact too, so one new host's flag would delete the cluster's history.
  if (request.retention.mode === "space" && evidence !== "current" && before.mode !== "space")
    return before;
  // If the member may have run in that mode, a retention alone takes the mode that keeps more.
  return requestedMode(request, before.mode === "unknown" ? DEFAULT_MODE : before) ?? before;
}

/** The modes that a member may have run with. Other voters show only a hash of theirs. */
export function likelyModes(request: CompactionRequest | undefined): Retention[] {
  const asked = request && [request.retention, requestedMode(request, DEFAULT_MODE)];
  return [DEFAULT_MODE, ...(asked ?? []).filter((mode) => mode !== undefined)];
}

/**
 * Whether the member must still ignore `doubted`, the mode that the record had at its start, which
 * may be stale. That ends when the record changes, or when `own`, the mode that its flags or the
 * other voters give, is the same.
 */
export function isInDoubt(
  doubted: Retention,
  recorded: CompactionMode | undefined,
  own: CompactionMode,
): boolean {
  const text = modeText(doubted);
  return (
    doubted.mode !== "off" &&
    recorded !== undefined &&
    modeText(recorded) === text &&
    modeText(own) !== text
  );
}

export function retentionIn(mode: CompactionMode): Retention {
  return mode.mode === "unknown" ? { mode: "off" } : mode;
}

/** The mode as a phrase. Equal modes have equal texts. */
export function modeText(mode: CompactionMode): string {
  if (mode.mode === "revision") return `revision, with a retention of ${mode.revisions}`;
  if (mode.mode === "off" || mode.mode === "unknown") return mode.mode;
  return `${mode.mode}, with a retention of ${mode.periodMs / 1000}s`;
}
