/** The usage view: how much space each prefix takes, and how often its keys are written. */
import { useEffect, useState } from "preact/hooks";
import { humanBytes } from "#base/human-bytes";
import type { Key, PrefixUsage } from "../api.ts";
import { type CallError, call, type Loaded } from "./client.tsx";
import { keyText, numberText, plural } from "./format.tsx";
import { Crumbs } from "./keys.tsx";
import { Await, Empty, Table, type ViewProps } from "./parts.tsx";
import { Link, urlOf } from "./router.tsx";

const TOP_GROUPS = 25;

interface Scan {
  readonly groups: readonly PrefixUsage[];
  readonly remaining: number;
  readonly revision: number;
}

/**
 * Adds the latest scan results, `more`, to the per-directory totals in `known`. Keeps only the
 * largest totals, plus two that may still grow: the total of the keys directly under `prefix`, and
 * the total of the directory that the scan has reached.
 */
function merge(prefix: Key, known: readonly PrefixUsage[], more: readonly PrefixUsage[]) {
  const sums = new Map(known.map((group) => [group.prefix, group]));
  for (const group of more) {
    const { keys = 0, bytes = 0, writes = 0 } = sums.get(group.prefix) ?? {};
    const sum = {
      keys: keys + group.keys,
      bytes: bytes + group.bytes,
      writes: writes + group.writes,
    };
    sums.set(group.prefix, { ...group, ...sum });
  }
  const all = [...sums.values()];
  const top = (by: "bytes" | "writes") =>
    all.toSorted((a, b) => b[by] - a[by]).slice(0, TOP_GROUPS);
  const last = more.findLast((group) => group.prefix !== prefix)?.prefix;
  const open = all.filter((group) => group.prefix === prefix || group.prefix === last);
  return [...new Set([...top("bytes"), ...top("writes"), ...open])];
}

function useScan(prefix: Key): Loaded<Scan> {
  const [loaded, setLoaded] = useState<Loaded<Scan>>({});
  useEffect(() => {
    const stop = new AbortController();
    const run = async () => {
      let scan: Scan = { groups: [], remaining: 0, revision: 0 };
      for (let from: Key | undefined = ""; from !== undefined;) {
        const request: { prefix: Key; from: Key; revision: number } = {
          prefix,
          from,
          revision: scan.revision,
        };
        const step = await call("usage", request, stop.signal);
        scan = { ...step, groups: merge(prefix, scan.groups, step.groups) };
        setLoaded({ data: scan });
        from = step.next;
      }
    };
    setLoaded({});
    run().catch((error: CallError) => stop.signal.aborted || setLoaded({ error }));
    return () => stop.abort();
  }, [prefix]);
  return loaded;
}

export function Usage({ params: { prefix = "" } }: ViewProps) {
  const loaded = useScan(prefix);
  const { groups = [], remaining = 0, revision } = loaded.data ?? {};
  const bar = (group: PrefixUsage, field: "bytes" | "writes") => (
    <progress
      value={group[field]}
      max={Math.max(...groups.map((one) => one[field]))}
      aria-label={`Share of ${field}`}
    />
  );
  const rows = groups.map((group) => [
    group.prefix === prefix ? (
      <Link to={urlOf("/keys", { prefix })}>Keys at this level</Link>
    ) : (
      <Link class="mono" to={urlOf("/usage", { prefix: group.prefix })}>
        {keyText(group.prefix)}
      </Link>
    ),
    numberText(group.keys),
    <>
      {bar(group, "bytes")}
      {humanBytes(group.bytes)}
    </>,
    <>
      {bar(group, "writes")}
      {numberText(group.writes)}
    </>,
  ]);
  return (
    <>
      <p class="muted">
        The size of keys and their current values, and how often they were written since they were
        created.
      </p>
      <section class="card">
        <header>
          <Crumbs path="/usage" prefix={prefix} revision={0} />
          <span class="muted">
            {remaining > 0
              ? `Scanning, ${plural(remaining, "key")} to go`
              : revision && `As of revision ${revision}`}
          </span>
        </header>
        <Await loaded={loaded}>
          {() =>
            rows.length === 0 ? (
              <Empty title="No keys" text="No key begins with this prefix." />
            ) : (
              <Table
                label="Usage by prefix"
                head={["Prefix", "Keys", "Size", "Writes"]}
                rows={rows}
              />
            )
          }
        </Await>
      </section>
    </>
  );
}
