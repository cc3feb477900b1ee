/**
 * The dialog that restores the keys under a prefix to an earlier revision. It shows a preview
 * first, and the result afterward.
 */
import { useState } from "preact/hooks";
import type { Key, UndoView } from "../api.ts";
import { call, useCall } from "./client.tsx";
import { keyText, numberText, plural } from "./format.tsx";
import { Await, Badge, Confirm, Table } from "./parts.tsx";

const TONES = { create: "good", change: "accent", delete: "error", skip: "plain" } as const;

export function UndoDialog(props: { prefix: Key; toRevision: number; onClose: () => void }) {
  const { prefix, toRevision, onClose } = props;
  const [isOnlyDeleted, setOnlyDeleted] = useState(false);
  const [result, setResult] = useState<UndoView>();
  const request = { prefix, toRevision, isOnlyDeleted };
  const loaded = useCall("undoPreview", request);
  const preview = loaded.data;
  const changes = preview === undefined ? 0 : changesOf(preview);
  const undo = async ({ revision, history }: UndoView) => {
    setResult(await call("undo", { ...request, keepAfter: revision, history }));
    return false;
  };
  const title = `${keyText(prefix)} to revision ${toRevision}`;
  if (result !== undefined) {
    return (
      <Confirm
        title={`Undid ${title}`}
        verb="Close"
        action={async () => true}
        isDone
        onClose={onClose}
      >
        <Steps view={result} words={["created", "changed", "deleted"]} />
        {changesOf(result) > 0 && (
          <p class="muted">To revert this, undo the prefix to revision {result.revision}.</p>
        )}
      </Confirm>
    );
  }
  return (
    <Confirm
      title={`Undo ${title}?`}
      verb={`Undo ${plural(changes, "key")}`}
      isDangerous
      action={preview === undefined || changes === 0 ? undefined : () => undo(preview)}
      onClose={onClose}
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
        {(view) => <Steps view={view} words={["to create", "to change", "to delete"]} />}
      </Await>
      <p class="muted">
        Keys that are written after this preview are kept. For keys with a lease, or a compacted
        revision, use <code>holdfast ctl undo</code>.
      </p>
    </Confirm>
  );
}

function changesOf({ counts }: UndoView): number {
  return counts.create + counts.change + counts.delete;
}

function Steps({ view, words }: { view: UndoView; words: [string, string, string] }) {
  const { counts, steps } = view;
  const unlisted = changesOf(view) + counts.skip - steps.length;
  const rows = steps.map(({ action, key, reason }) => [
    <Badge tone={TONES[action]}>{action}</Badge>,
    <>
      <code>{keyText(key)}</code>
      {reason && <span class="muted"> ({reason})</span>}
    </>,
  ]);
  return (
    <div class="stack undo">
      <p>
        {numberText(counts.create)} {words[0]}, {numberText(counts.change)} {words[1]},{" "}
        {numberText(counts.delete)} {words[2]}, {numberText(counts.skip)} skipped.
      </p>
      {rows.length > 0 && <Table label="Keys" head={["Action", "Key"]} rows={rows} />}
      {unlisted > 0 && <p class="muted">And {numberText(unlisted)} more.</p>}
    </div>
  );
}
