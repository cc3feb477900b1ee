/** Previews and performs an undo, which restores the keys under a prefix from an old revision. */
import type { Client } from "#client";
import {
  bytesOfItem,
  keySpan,
  planUndo,
  positionOf,
  prefixSpan,
  SKIP_REASONS,
  stateInHistory,
  type UndoStep,
  Tally,
  UndoWriter,
} from "#undo";
import type { UndoView } from "./api.ts";
import { notApplied, refusalOf, type RequestFields, RequestRefused } from "./request.ts";

/**
 * The size limit of an undo plan, which is held in memory. For a larger undo, the user is told to
 * run `holdfast ctl undo`.
 */
const PLAN_BYTES_MAX = 32 * 1024 * 1024;
/** The maximum number of keys listed for each action. */
const LISTED_KEYS = 50;

export async function previewUndo(
  client: Client,
  fields: RequestFields,
  signal: AbortSignal,
): Promise<UndoView> {
  const { steps, ...revisions } = await plan(client, fields, signal);
  return { ...viewOf(steps), ...revisions };
}

/**
 * Performs the undo. It is planned again, so that keys written since the preview are left alone.
 * Once writing has begun, the undo finishes even if the browser disconnects.
 */
export async function makeUndo(
  client: Client,
  fields: RequestFields,
  signal: AbortSignal,
): Promise<UndoView> {
  const previewed = { keepAfter: fields.count("keepAfter"), history: fields.text("history") };
  const { steps, ...revisions } = await plan(client, fields, signal, previewed);
  const outcomes: UndoStep[] = steps.filter(({ action }) => action === "skip");
  if (fields.attempt() === "check" && outcomes.length < steps.length) throw notApplied();
  const writer = new UndoWriter({ client, options: {} }, (outcome) => outcomes.push(outcome));
  try {
    await writer.write(steps);
  } catch (error) {
    const { kind, message } = refusalOf(error);
    const unknown = (): never => {
      throw new RequestRefused(
        "unknown",
        `The undo stopped, and may be partly applied. ${message}`,
      );
    };
    if (kind === "unavailable") unknown();
    // Read what is left, since etcd applies the write that crosses its quota and then refuses it.
    const rest = await plan(client, fields, signal, previewed).catch(unknown);
    const left = new Set(rest.steps.map(({ key }) => key));
    const changes = steps.filter(({ action }) => action !== "skip");
    const undone = changes.filter(({ key }) => !left.has(key)).length;
    if (undone === changes.length) return { ...viewOf(steps), ...revisions };
    throw new RequestRefused(kind, `Keys undone: ${undone} of ${changes.length}. ${message}`);
  }
  // After a lost response, the first attempt may have written the keys that are not listed here.
  if (fields.attempt() === "first") refuseIfAllSkipped(outcomes);
  return { ...viewOf(outcomes), ...revisions };
}

function refuseIfAllSkipped(outcomes: readonly UndoStep[]): void {
  const reasons = outcomes.flatMap((step) => (step.action === "skip" ? [step.reason] : []));
  if (reasons.length === 0 || reasons.length < outcomes.length) return;
  const causes = [...new Set(reasons)].map((reason) => SKIP_REASONS[reason]).join(", or ");
  const remedy = reasons.includes("denied")
    ? "Ask for a role that may write these keys."
    : "Check their current state before you go on.";
  throw new RequestRefused(
    reasons.includes("written-later") ? "conflict" : "refused",
    `Nothing was undone. Each key was skipped because ${causes}. ${remedy}`,
  );
}

async function plan(
  client: Client,
  fields: RequestFields,
  signal: AbortSignal,
  previewed?: { readonly keepAfter: number; readonly history: string },
) {
  const prefix = fields.key("prefix");
  const isOneChange = fields.has("firstKey");
  if (prefix.length === 0 && !isOneChange) {
    throw new RequestRefused("invalid", "The prefix must not be empty.");
  }
  const toRevision = fields.count("toRevision");
  if (toRevision === 0) throw new RequestRefused("invalid", "The revision must be 1 or higher.");
  const rules = { isOnlyDeleted: fields.flag("isOnlyDeleted"), leased: "skip" } as const;
  const cluster = { client, options: { signal } };
  const span = isOneChange
    ? { from: keySpan(fields.key("firstKey")).from, to: keySpan(fields.key("lastKey")).to }
    : prefixSpan(prefix);
  const { revision, clusterId, incarnation } = await positionOf(cluster, span);
  const history = `${clusterId.toString(16)} ${incarnation ?? ""}`;
  const { keepAfter: previewedAt, history: seen } = previewed ?? { keepAfter: revision, history };
  if (seen !== history || previewedAt > revision) {
    throw new RequestRefused(
      "conflict",
      "The cluster was wiped or restored since the preview. Check the new one.",
    );
  }
  const keepAfter = isOneChange ? toRevision + 1 : previewedAt;
  if (previewedAt < Math.max(keepAfter, toRevision)) {
    throw new RequestRefused("invalid", "This revision does not exist yet. Choose an earlier one.");
  }
  const earlier = stateInHistory(cluster, span, toRevision);
  const onDeletesUnknown = (): never => {
    throw new RequestRefused("compacted", "This revision has been compacted. Choose a later one.");
  };
  const steps: UndoStep[] = [];
  let bytes = 0;
  const options = { ...rules, cluster, span, earlier, keepAfter, onDeletesUnknown };
  for await (const step of planUndo(options)) {
    steps.push(step);
    bytes += bytesOfItem(step);
    if (bytes > PLAN_BYTES_MAX) {
      throw new RequestRefused(
        "invalid",
        "This undo is too large for the console. Use `holdfast ctl undo`.",
      );
    }
  }
  return { steps, revision, history };
}

function viewOf(steps: readonly UndoStep[]): Pick<UndoView, "counts" | "steps"> {
  const tally = new Tally();
  const listed = steps.flatMap((step) => {
    tally.add(step);
    if (tally[step.action] > LISTED_KEYS) return [];
    const reason = step.action === "skip" ? SKIP_REASONS[step.reason] : undefined;
    return [{ action: step.action, key: step.key, reason }];
  });
  const { create, change, delete: deletes, skip } = tally;
  return { counts: { create, change, delete: deletes, skip }, steps: listed };
}
