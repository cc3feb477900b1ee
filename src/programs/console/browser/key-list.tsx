/**
 * Lists the keys and directories under a prefix. The list is loaded in pages, and only the pages
 * near the visible area are rendered.
 */
import { useEffect, useState } from "preact/hooks";
import type { Key } from "../api.ts";
import { directoryOf, keyText, plural } from "./format.tsx";
import { Await, CutShort, useCall } from "./loading.tsx";
import { Empty } from "./parts.tsx";
import { Link, urlOf } from "./router.tsx";

const PAGE_ROWS = 100;
/** The height of `.row` in main.css. */
const ROW_PIXELS = 32;
const PAGE_PIXELS = PAGE_ROWS * ROW_PIXELS;

interface ListProps {
  readonly prefix: Key;
  readonly revision: number;
  readonly selected: Key | undefined;
  readonly tick: number;
}

export function KeyList(props: ListProps) {
  // The first key of each page that has been discovered so far.
  const [starts, setStarts] = useState<readonly Key[]>([""]);
  const [middle, setMiddle] = useState(0);
  // A link to a key beyond the first page starts the list there, since pages are found in turn.
  const [linked, setLinked] = useState(props.selected);
  const first = Math.max(0, Math.min(middle, starts.length - 1) - 1);
  const setNext = (page: number, next: Key | undefined) => {
    setLinked(undefined);
    if (next !== undefined && linked?.startsWith(props.prefix) && linked >= next) {
      return setStarts([linked]);
    }
    return setStarts((old) => {
      if (old[page + 1] === next || page >= old.length) return old;
      return next === undefined ? old.slice(0, page + 1) : old.toSpliced(page + 1, 1, next);
    });
  };
  const shown = starts.slice(first, middle + 2);
  const below = starts.length - first - shown.length;
  return (
    <>
      {starts[0] !== "" && (
        <CutShort>
          The list begins at the linked key.{" "}
          <button
            type="button"
            class="small"
            onClick={() => {
              setStarts([""]);
              setMiddle(0);
            }}
          >
            Show from the start
          </button>
        </CutShort>
      )}
      <nav
        key={starts[0]}
        class="rows"
        aria-label="Keys"
        onKeyDown={moveFocus}
        onScroll={({ currentTarget }) =>
          setMiddle(Math.floor(currentTarget.scrollTop / PAGE_PIXELS))
        }
      >
        <div style={{ height: `${first * PAGE_PIXELS}px` }} />
        {shown.map((from, at) => (
          <Page
            key={first + at}
            {...props}
            from={from}
            onNext={(next) => setNext(first + at, next)}
          />
        ))}
        <div style={{ height: `${below * PAGE_PIXELS}px` }} />
      </nav>
    </>
  );
}

/** A ref that scrolls a list to its selected row, unless the user has scrolled the list. */
export function showSelected(name: HTMLElement | null): void {
  // The row has its place only once the whole list is rendered.
  queueMicrotask(() => {
    const list = name?.closest(".rows");
    if (!name || !list || list.scrollTop > 0) return;
    const below = name.getBoundingClientRect().bottom - list.getBoundingClientRect().bottom;
    if (below > 0) list.scrollTop = below + list.clientHeight / 2;
  });
}

function moveFocus(event: KeyboardEvent): void {
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step === undefined) return;
  event.preventDefault();
  const rows = [...(event.currentTarget as HTMLElement).querySelectorAll("a")];
  rows[rows.indexOf(event.target as HTMLAnchorElement) + step]?.focus();
}

function Page(props: ListProps & { from: Key; onNext(next: Key | undefined): void }) {
  const { prefix, revision, selected, tick, from } = props;
  const loaded = useCall("list", { prefix, from, revision, limit: PAGE_ROWS }, { tick });
  const { data } = loaded;
  const prefixes = data?.entries.filter((one) => one.isDirectory).map(({ path }) => path) ?? [];
  const counted = useCall("count", prefixes.length > 0 ? { prefixes, revision } : undefined, {
    tick,
  });
  useEffect(() => data && props.onNext(data.next), [data]);
  if (data?.entries.length === 0 && from === "") {
    const [title, text] =
      prefix === ""
        ? ["The store is empty", "Add a key with `holdfast ctl put greeting hello`."]
        : ["No keys", "No key begins with this prefix."];
    return <Await loaded={loaded}>{() => <Empty title={title} text={text} />}</Await>;
  }
  const parent = directoryOf(prefix);
  return (
    <div
      style={{
        height: data === undefined && from !== "" && !loaded.error ? `${PAGE_PIXELS}px` : "auto",
      }}
    >
      <Await loaded={loaded}>
        {({ entries }) => (
          <div>
            {entries.map(({ path, isDirectory }) => {
              const count = isDirectory ? counted.data?.counts[prefixes.indexOf(path)] : undefined;
              const place = isDirectory ? { prefix: path } : { prefix, key: path };
              return (
                <Link
                  key={path}
                  class={isDirectory ? "row directory" : "row"}
                  aria-current={!isDirectory && path === selected}
                  to={urlOf("/keys", { ...place, rev: revision })}
                >
                  <span ref={path === selected ? showSelected : null}>
                    {keyText(path.slice(parent.length) || path)}
                  </span>
                  {count !== undefined && <small>{plural(count, "key")}</small>}
                </Link>
              );
            })}
          </div>
        )}
      </Await>
    </div>
  );
}
