/** The keys view: search, the tree, and the selected key. */
import { useEffect, useRef } from "preact/hooks";
import type { Key } from "../api.ts";
import { DeletePrefixDialog, EditDialog } from "./edit.tsx";
import { directoryOf, keyOf, keyText, plural } from "./format.tsx";
import { KeyDetail } from "./key-detail.tsx";
import { KeyList } from "./key-list.tsx";
import { KeyMatches } from "./key-matches.tsx";
import { useCall, useChanges } from "./loading.tsx";
import { Empty, Form, type ViewProps } from "./parts.tsx";
import { countOf, Link, navigate, urlOf } from "./router.tsx";
import { UndoDialog } from "./undo.tsx";
import { openDialog } from "./writing.tsx";

export function Keys({ params, allowsWrites }: ViewProps) {
  const { contains = "", key, format = "" } = params;
  // A link that names only a key opens its directory.
  const { prefix = contains === "" ? directoryOf(key ?? "") : "" } = params;
  const [revision, limit] = [countOf(params.rev), countOf(params.limit)];
  const isWatched = key === undefined || key.startsWith(prefix);
  const tick = useChanges(revision === 0 ? (isWatched ? prefix : "") : undefined);
  const counted = useCall("count", { prefixes: [prefix], revision }, { tick });
  const tree = useRef<HTMLElement>(null);
  useEffect(() => {
    // Entering a directory removes the link that had the keyboard focus, so focus the tree instead.
    if (document.activeElement === document.body && prefix !== "") tree.current?.focus();
  }, [prefix]);
  return (
    <>
      <div class="toolbar">
        <Search
          key={`${revision} ${prefix} ${contains}`}
          {...{ prefix, contains, revision }}
          selected={key}
        />
        {allowsWrites && <Actions {...{ prefix, contains, revision }} />}
      </div>
      {revision === 0 && params.rev !== undefined && (
        <p class="notice warning">The link's revision is not valid, so this is the latest.</p>
      )}
      {revision !== 0 && (
        <p class="notice warning">
          Showing the store as of revision {revision}.{" "}
          <Link to={urlOf("/keys", { prefix, contains, key })}>Show the latest</Link>
        </p>
      )}
      <div class={key === undefined ? "browser" : "browser has-key"}>
        <section class="card" ref={tree} tabIndex={-1}>
          <header>
            <Crumbs path="/keys" prefix={prefix} revision={revision} />
            {counted.data && (
              <span class="muted">
                {plural(counted.data.counts[0] ?? 0, "key")} at revision {counted.data.revision}
              </span>
            )}
            <Link to={urlOf("/changes", { prefix })}>Recent changes</Link>
          </header>
          {contains === "" ? (
            <KeyList key={`${revision} ${prefix}`} {...{ prefix, revision, tick }} selected={key} />
          ) : (
            <KeyMatches {...{ prefix, contains, limit, revision, tick }} selected={key} />
          )}
        </section>
        {key === undefined ? (
          <div class="card placeholder">
            <Empty title="No key selected" text="Select a key to see its value and history." />
          </div>
        ) : (
          <KeyDetail
            key={key}
            path={key}
            place={{ prefix, contains, limit }}
            {...{ revision, format, tick, allowsWrites }}
          />
        )}
      </div>
    </>
  );
}

function Actions({ prefix, contains, revision }: { prefix: Key; contains: Key; revision: number }) {
  // Beside a list of matches, an action on the prefix would seem to apply only to them.
  const isWholePrefix = prefix !== "" && contains === "";
  return (
    <>
      {revision === 0 && (
        <button type="button" onClick={() => openDialog(<EditDialog path={prefix} />)}>
          New key
        </button>
      )}
      {revision === 0 && isWholePrefix && (
        <button type="button" onClick={() => openDialog(<DeletePrefixDialog prefix={prefix} />)}>
          Delete prefix
        </button>
      )}
      {revision !== 0 && isWholePrefix && (
        <button
          type="button"
          onClick={() => openDialog(<UndoDialog prefix={prefix} toRevision={revision} />)}
        >
          Undo to this revision
        </button>
      )}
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
    const key = prefix !== "" && props.selected?.startsWith(prefix) ? props.selected : undefined;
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
