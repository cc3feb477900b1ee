/**
 * The dialogs that edit, revert and delete keys. Each sends the revision that it displayed, so that
 * the change fails if another client has written the keys since.
 */
import { useState } from "preact/hooks";
import type { Key, KeyVersion } from "../api.ts";
import { call, useCall } from "./client.tsx";
import { Diff } from "./diff.tsx";
import { keyOf, keyText, plural } from "./format.tsx";
import { Await, Confirm } from "./parts.tsx";

interface DialogProps {
  readonly path: Key;
  readonly onClose: () => void;
}

/** Edits a key. Without `current`, creates a key, and prefills its name with `path`. */
export function EditDialog(
  props: DialogProps & { current?: { text: string; modRevision: number } },
) {
  const [{ text, modRevision }] = useState(props.current ?? { text: "", modRevision: 0 });
  const [name, setName] = useState(keyText(props.path));
  const [value, setValue] = useState(text);
  const [isReviewing, setReviewing] = useState(false);
  const isNew = modRevision === 0;
  const save = () => call("put", { key: isNew ? keyOf(name) : props.path, value, modRevision });
  const review = () => {
    setReviewing(true);
    return Promise.resolve(false);
  };
  return (
    <Confirm
      title={isNew && !isReviewing ? "New key" : `${isNew ? "Create" : "Edit"} ${name}`}
      verb={isReviewing ? "Save" : "Review changes"}
      action={isReviewing ? save : review}
      onClose={props.onClose}
    >
      {isReviewing ? (
        <>
          <Diff before={text} after={value} />
          <p class="muted">
            It is saved only if no other client has written the key in the meantime.{" "}
            <button type="button" class="small" onClick={() => setReviewing(false)}>
              Keep editing
            </button>
          </p>
        </>
      ) : (
        <>
          {isNew && (
            <label>
              Key
              <input value={name} onInput={(event) => setName(event.currentTarget.value)} />
            </label>
          )}
          <label>
            Value
            <textarea
              rows={12}
              spellcheck={false}
              value={value}
              onInput={(event) => setValue(event.currentTarget.value)}
            />
          </label>
        </>
      )}
    </Confirm>
  );
}

export function RevertDialog({
  path,
  to,
  onClose,
  reveal,
  format,
}: DialogProps & { to: KeyVersion; reveal: boolean; format: string }) {
  const loaded = useCall("key", { key: path, revision: 0, format, reveal });
  const modRevision = loaded.data?.latestModRevision;
  const toRevision = to.modRevision;
  return (
    <Confirm
      title={`Revert ${keyText(path)} to revision ${toRevision}?`}
      verb="Revert"
      action={
        modRevision === undefined
          ? undefined
          : () => call("revert", { key: path, toRevision, modRevision })
      }
      onClose={onClose}
    >
      <Await loaded={loaded}>
        {({ versions: [latest] }) => {
          const before = latest === undefined ? "" : latest.text;
          if (before === undefined || to.text === undefined) return <p>The values are masked.</p>;
          return <Diff before={before} after={to.text} />;
        }}
      </Await>
    </Confirm>
  );
}

/**
 * The dialog that deletes the key `path`, which the user saw at `modRevision`. If `modRevision` is
 * undefined, it deletes all keys with the prefix `path`.
 */
export function DeleteDialog({
  path,
  onClose,
  modRevision,
}: DialogProps & { modRevision?: number }) {
  const [seen] = useState(modRevision);
  const isPrefix = seen === undefined;
  const counted = useCall("count", isPrefix ? { prefixes: [path], revision: 0 } : undefined);
  const loaded = isPrefix ? counted : { data: { counts: [1], revision: seen } };
  const { counts: [count = 0] = [], revision = 0 } = loaded.data ?? {};
  return (
    <Confirm
      title={`Delete ${keyText(path)}?`}
      verb={`Delete ${plural(count, "key")}`}
      isDangerous
      action={count === 0 ? undefined : () => call("delete", { key: path, isPrefix, revision })}
      onClose={onClose}
    >
      <Await loaded={loaded}>
        {() => (
          <p>
            This deletes {plural(count, "key")}
            {isPrefix && " with this prefix"}. Until the next compaction, you can still read and
            restore the data as of revision {revision}.
          </p>
        )}
      </Await>
    </Confirm>
  );
}
