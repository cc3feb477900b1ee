/** The keys view: search, the tree, and the selected key. */
import { useEffect, useRef, useState } from "preact/hooks";
import type { Key } from "../api.ts";
import { useCall, useChanges } from "./client.tsx";
import { DeleteDialog, EditDialog } from "./edit.tsx";
import { keyOf, keyText, plural } from "./format.tsx";
import { KeyDetail } from "./key-detail.tsx";
import { KeyList } from "./key-list.tsx";
import { KeyMatches } from "./key-matches.tsx";
import { Empty, Form, type ViewProps } from "./parts.tsx";
import { Link, navigate, urlOf } from "./router.tsx";
import { UndoDialog } from "./undo.tsx";

export function Keys({ params, allowsWrites }: ViewProps) {
  const { prefix = "", contains = "", from = "", key, format = "" } = params;
  const revision = Number(params.rev ?? 0);
  const isWatched = key === undefined || key.startsWith(prefix);
  const tick = useChanges(revision === 0 ? (isWatched ? prefix : "") : undefined);
  const total = useCall("count", { prefixes: [prefix], revision }, { tick }).data?.counts[0];
  const [dialog, setDialog] = useState<"new" | "delete" | "undo">();
  const close = () => setDialog(undefined);
  const tree = useRef<HTMLElement>(null);
  useEffect(() => {
    // Entering a directory removes the link that had the keyboard focus, so focus the tree instead.
    if (document.activeElement === document.body && prefix !== "") tree.current?.focus();
  }, [prefix]);
  // Beside a list of matches, an action on the prefix would seem to apply only to them.
  const isWholePrefix = prefix !== "" && contains === "";
  const mayWrite = allowsWrites && revision === 0;
  return (
    <>
      <div class="toolbar">
        <Search
          key={`${revision} ${prefix} ${contains}`}
          {...{ prefix, contains, revision }}
          selected={key}
        />
        {mayWrite && (
          <button type="button" onClick={() => setDialog("new")}>
            New key
          </button>
        )}
        {mayWrite && isWholePrefix && (
          <button type="button" onClick={() => setDialog("delete")}>
            Delete prefix
          </button>
        )}
        {allowsWrites && revision !== 0 && isWholePrefix && (
          <button type="button" onClick={() => setDialog("undo")}>
            Undo to this revision
          </button>
        )}
      </div>
      {revision !== 0 && (
        <p class="notice warning">
          Showing the store as of revision {revision}.{" "}
          <Link to={urlOf("/keys", { prefix, key })}>Show the latest</Link>
        </p>
      )}
      <div class={key === undefined ? "browser" : "browser has-key"}>
        <section class="card" ref={tree} tabIndex={-1}>
          <header>
            <Crumbs path="/keys" prefix={prefix} revision={revision} />
            {total !== undefined && <span class="muted">{plural(total, "key")}</span>}
          </header>
          {contains === "" ? (
            <KeyList key={`${revision} ${prefix}`} {...{ prefix, revision, tick }} selected={key} />
          ) : (
            <KeyMatches {...{ prefix, contains, from, revision }} selected={key} />
          )}
        </section>
        {key === undefined ? (
          <div class="card placeholder">
            <Empty title="No key selected" text="Select a key to see its value and history." />
          </div>
        ) : (
          <KeyDetail key={key} path={key} {...{ prefix, revision, format, tick, allowsWrites }} />
        )}
      </div>
      {dialog === "new" && <EditDialog path={prefix} onClose={close} />}
      {dialog === "delete" && <DeleteDialog path={prefix} onClose={close} />}
      {dialog === "undo" && <UndoDialog prefix={prefix} toRevision={revision} onClose={close} />}
    </>
  );
}

function Search(props: {
  prefix: Key;
  contains: Key;
  revision: number;
  selected: Key | undefined;
}) {
  const search = (field: (name: string) => string) => {
    const prefix = keyOf(field("prefix"));
    const key = props.selected?.startsWith(prefix) ? props.selected : undefined;
    navigate(
      urlOf("/keys", { prefix, contains: keyOf(field("contains")), key, rev: field("rev") }),
    );
  };
  return (
    <Form class="toolbar grow" onSubmit={search}>
      <label class="grow">
        Prefix
        <input
          name="prefix"
          defaultValue={keyText(props.prefix)}
          placeholder="all keys"
          spellcheck={false}
        />
      </label>
      <label class="grow">
        Name contains
        <input name="contains" defaultValue={keyText(props.contains)} spellcheck={false} />
      </label>
      <label>
        Revision
        <input
          name="rev"
          type="number"
          min={1}
          defaultValue={String(props.revision || "")}
          placeholder="latest"
        />
      </label>
      <button type="submit" class="primary">
        Search
      </button>
    </Form>
  );
}

export function Crumbs({
  path,
  prefix,
  revision,
}: {
  path: string;
  prefix: Key;
  revision: number;
}) {
  const parts = [...prefix.matchAll(/[^/]*\/|[^/]+/g)];
  return (
    <nav class="crumbs" aria-label="Prefix">
      <Link to={urlOf(path, { rev: revision })}>All keys</Link>
      {parts.map(({ 0: part, index }) => (
        <Link to={urlOf(path, { prefix: prefix.slice(0, index + part.length), rev: revision })}>
          {keyText(part)}
        </Link>
      ))}
    </nav>
  );
}
