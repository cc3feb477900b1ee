/** The dialog that previews and makes an undo: of all changes since a revision, or of only one. */
import { useState } from "preact/hooks";
import type { Attempt, UndoRequest, UndoView } from "../api.ts";
import { keyText, numberText, plural } from "./format.tsx";
import { Await, CutShort, useCall } from "./loading.tsx";
import { Badge, Table } from "./parts.tsx";
import { changeOf, Confirm, UNDO_TIMEOUT_MS } from "./writing.tsx";

const TONES = { create: "good", change: "accent", delete: "error", skip: "plain" } as const;

export function UndoDialog(target: Omit<UndoRequest, "isOnlyDeleted">) {
  const { prefix, toRevision, firstKey } = target;
  const [isOnlyDeleted, setOnlyDeleted] = useState(false);
  const [snapshot, setSnapshot] = useState(0);
  const request = { ...target, isOnlyDeleted };
  const loaded = useCall("undoPreview", request, { snapshot, timeoutMs: UNDO_TIMEOUT_MS });
  const preview = loaded.data;
  const changes = preview === undefined ? 0 : changesOf(preview);
  const subject =
    firstKey === undefined
      ? `${keyText(prefix)} to revision ${toRevision}`
      : `revision ${toRevision + 1}`;
  const done = (view: UndoView, attempt: Attempt) => (
    <div class="undo">
      Undid {subject}: {/* A later attempt counts only what the first one has left. */}
      {attempt === "first"
        ? countsText(view, ["created", "changed", "deleted"])
        : `${numberText(view.counts.skip)} skipped.`}
      {view.counts.skip > 0 && (
        <Steps
          steps={view.steps.filter(({ action }) => action === "skip")}
          total={view.counts.skip}
        />
      )}
    </div>
  );
  const undo = ({ revision: keepAfter, history }: UndoView) =>
    changeOf("undo", { ...request, keepAfter, history }, done);
  return (
    <Confirm
      title={`Undo ${subject}?`}
      verb={preview ? `Undo ${plural(changes, "key")}` : "Undo"}
      isDangerous
      action={preview === undefined || changes === 0 ? undefined : undo(preview)}
      onConflict={() => setSnapshot(snapshot + 1)}
    >
      <label class="check">
        <input
          type="checkbox"
          checked={isOnlyDeleted}
          onChange={(event) => setOnlyDeleted(event.currentTarget.checked)}
        />
        Only bring back deleted keys
      </label>
      <Await loaded={loaded}>
        {(view) => (
          <div class="stack undo">
            <p>{countsText(view, ["to create", "to change", "to delete"])}</p>
            <Steps steps={view.steps} total={changes + view.counts.skip} />
          </div>
        )}
      </Await>
      <p class="muted">
        Keys that are written after this {firstKey === undefined ? "preview" : "revision"} are kept.
        For keys with a lease, or a compacted revision, use <code>holdfast ctl undo</code>.
      </p>
    </Confirm>
  );
}

function changesOf({ counts }: UndoView): number {
  return counts.create + counts.change + counts.delete;
}

function countsText({ counts }: UndoView, words: [string, string, string]): string {
  const numbers = [counts.create, counts.change, counts.delete, counts.skip].map(numberText);
  return `${[...words, "skipped"].map((word, at) => `${numbers[at]} ${word}`).join(", ")}.`;
}

function Steps({ steps, total }: { steps: UndoView["steps"]; total: number }) {
  const rows = steps.map(({ action, key, reason }) => [
    <Badge tone={TONES[action]}>{action}</Badge>,
    <span class="wrap">
      <code>{keyText(key)}</code>
      {reason && <span class="muted"> ({reason})</span>}
    </span>,
  ]);
  return (
    <>
      {rows.length > 0 && <Table label="Keys" head={["Action", "Key"]} rows={rows} />}
      {total > rows.length && (
        <CutShort>{numberText(total - rows.length)} more are not listed.</CutShort>
      )}
    </>
  );
}
