/**
 * The dialogs that edit, revert and delete keys. Each sends the revision that it displayed, so that
 * the change fails if another client has written the keys since. It then shows the new state.
 */
import { useState } from "preact/hooks";
import type { Key, KeyVersion, KeyView } from "../api.ts";
import { Diff } from "./diff.tsx";
import { type Draft, useDraft } from "./drafts.tsx";
import { keyOf, keyText, plural } from "./format.tsx";
import { Await, type Loaded, useCall } from "./loading.tsx";
import { Link, urlOf } from "./router.tsx";
import { changeOf, Confirm } from "./writing.tsx";

/** Loads a key's latest state after each conflict, and at once if `isNeeded`. */
function useLatest(key: Key, format: string, isRevealed: boolean, isNeeded = false) {
  const [conflicts, setConflicts] = useState({ key, count: 0 });
  const [reveal, setReveal] = useState(isRevealed);
  const snapshot = conflicts.key === key ? conflicts.count : 0;
  const isLoaded = isNeeded || snapshot > 0;
  const request = isLoaded ? { key, revision: 0, format, reveal } : undefined;
  return {
    latest: useCall("key", request, { snapshot }),
    hasConflict: snapshot > 0,
    onConflict: () => setConflicts({ key, count: snapshot + 1 }),
    onReveal: () => setReveal(true),
  };
}

function OtherValue({ latest, onReveal }: { latest: Loaded<KeyView>; onReveal: () => void }) {
  return (
    <Await loaded={latest}>
      {({ versions: [other] }) =>
        other === undefined ? (
          <p>The key has been deleted.</p>
        ) : (
          <>
            <h3>The value now, written at revision {other.modRevision}</h3>
            {other.text === undefined ? (
              <p>
                It looks like a secret.{" "}
                <button type="button" class="small" onClick={onReveal}>
                  Reveal
                </button>
              </p>
            ) : (
              <pre class="other" tabIndex={0}>
                {other.text}
              </pre>
            )}
          </>
        )
      }
    </Await>
  );
}

/** Edits a key. Without `current`, creates a key, and prefills its name with `path`. */
export function EditDialog(props: {
  path: Key;
  current?: { text: string; modRevision: number };
  reveal?: boolean;
}) {
  const { path, current, reveal = false } = props;
  const isNew = current === undefined;
  const { text = "", modRevision = 0 } = current ?? {};
  const fresh = { name: keyText(path), value: text, text, modRevision };
  const drafts = useDraft(`${isNew ? "new" : "edit"} ${path}`, fresh);
  const { draft } = drafts;
  const { name, value } = draft;
  const [isReviewing, setReviewing] = useState(false);
  const key = isNew ? keyOf(name) : path;
  const { latest, hasConflict, onConflict, onReveal } = useLatest(key, "text", reveal);
  const other = latest.data?.versions[0];
  const seen = hasConflict ? latest.data?.latestModRevision : draft.modRevision;
  const before = !hasConflict ? draft.text : other === undefined ? "" : other.text;
  const save =
    seen === undefined
      ? undefined
      : changeOf("put", { key, value, modRevision: seen }, () => {
          drafts.forget();
          return `Saved ${name}.`;
        });
  return (
    <Confirm
      title={isNew && !isReviewing ? "New key" : `${isNew ? "Create" : "Edit"} ${name}`}
      verb={!isReviewing ? "Review changes" : other === undefined ? "Save" : "Overwrite"}
      action={isReviewing ? save : key === "" ? undefined : () => setReviewing(true)}
      error={drafts.error}
      onConflict={onConflict}
    >
      {drafts.isRestored && (
        <p class="notice accent">
          This is your unsaved draft.{" "}
          <button type="button" class="small" onClick={drafts.discard}>
            Discard draft
          </button>
        </p>
      )}
      {hasConflict && <OtherValue latest={latest} onReveal={onReveal} />}
      {isReviewing ? (
        <>
          {hasConflict && <h3>Your draft, compared with that</h3>}
          <Diff before={before ?? ""} after={value} />
          <p class="muted">
            It is saved only if no other client has written the key in the meantime.{" "}
            <button type="button" class="small" onClick={() => setReviewing(false)}>
              Keep editing
            </button>
          </p>
        </>
      ) : (
        <Fields draft={draft} isNew={isNew} onChange={drafts.change} />
      )}
    </Confirm>
  );
}

function Fields(props: {
  draft: Draft;
  isNew: boolean;
  onChange: (fields: Partial<Draft>) => void;
}) {
  const {
    draft: { name, value },
    isNew,
    onChange,
  } = props;
  return (
    <>
      {isNew && (
        <label>
          Key
          <input value={name} onInput={(event) => onChange({ name: event.currentTarget.value })} />
        </label>
      )}
      <label>
        Value
        <textarea
          rows={12}
          spellcheck={false}
          value={value}
          onInput={(event) => onChange({ value: event.currentTarget.value })}
        />
      </label>
    </>
  );
}

export function RevertDialog(props: {
  path: Key;
  to: KeyVersion;
  reveal: boolean;
  format: string;
}) {
  const { path, to, reveal, format } = props;
  const { latest, onConflict } = useLatest(path, format, reveal, true);
  const modRevision = latest.data?.latestModRevision;
  const toRevision = to.modRevision;
  const done = () => (
    <>
      Reverted {keyText(path)} to its value at revision {toRevision}.{" "}
      <Link to={urlOf("/keys", { key: path })}>Show the key</Link>
    </>
  );
  return (
    <Confirm
      title={`Revert ${keyText(path)} to revision ${toRevision}?`}
      verb="Revert"
      action={
        modRevision === undefined
          ? undefined
          : changeOf("revert", { key: path, toRevision, modRevision }, done)
      }
      onConflict={onConflict}
    >
      <Await loaded={latest}>
        {({ versions: [now] }) => {
          const before = now === undefined ? "" : now.text;
          if (before === undefined || to.text === undefined) return <p>The values are masked.</p>;
          return <Diff before={before} after={to.text} />;
        }}
      </Await>
    </Confirm>
  );
}

const RESTORABLE = "Until the next compaction, you can undo this on the Changes page.";

function deletion(key: Key, isPrefix: boolean, revision: number) {
  return changeOf("delete", { key, isPrefix, revision }, () => (
    <>
      Deleted {isPrefix && "the keys under "}
      {keyText(key)}. <Link to={urlOf("/changes", { prefix: key })}>Show the change</Link>
    </>
  ));
}

/** Deletes the key `path`, which the user saw at `modRevision`. */
export function DeleteKeyDialog(props: { path: Key; modRevision: number; reveal: boolean }) {
  const { path, modRevision, reveal } = props;
  const { latest, hasConflict, onConflict, onReveal } = useLatest(path, "", reveal);
  const seen = hasConflict ? latest.data?.latestModRevision : modRevision;
  return (
    <Confirm
      title={`Delete ${keyText(path)}?`}
      verb="Delete 1 key"
      isDangerous
      action={seen ? deletion(path, false, seen) : undefined}
      onConflict={onConflict}
    >
      <p>This deletes 1 key. {RESTORABLE}</p>
      {hasConflict && <OtherValue latest={latest} onReveal={onReveal} />}
    </Confirm>
  );
}

export function DeletePrefixDialog({ prefix }: { prefix: Key }) {
  const [snapshot, setSnapshot] = useState(0);
  const counted = useCall("count", { prefixes: [prefix], revision: 0 }, { snapshot });
  const { counts: [count = 0] = [], revision = 0 } = counted.data ?? {};
  return (
    <Confirm
      title={`Delete ${keyText(prefix)}?`}
      verb={counted.data ? `Delete ${plural(count, "key")}` : "Delete"}
      isDangerous
      action={count === 0 ? undefined : deletion(prefix, true, revision)}
      onConflict={() => setSnapshot(snapshot + 1)}
    >
      <Await loaded={counted}>
        {() => (
          <p>
            This deletes {plural(count, "key")} with this prefix. {RESTORABLE}
          </p>
        )}
      </Await>
    </Confirm>
  );
}
