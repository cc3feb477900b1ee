/** The usage view: how much space each prefix takes, and how often its keys are written. */
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { humanBytes } from "#base/human-bytes";
import type { Key, PrefixUsage, ResponseOf } from "../api.ts";
import { keyText, numberText, plural } from "./format.tsx";
import { Crumbs } from "./keys.tsx";
import { Await, CutShort, useLoad } from "./loading.tsx";
import { Empty, PrefixForm, Table, type ViewProps } from "./parts.tsx";
import { Link, urlOf } from "./router.tsx";

const ROWS_MAX = 50;
const ZERO = { keys: 0, bytes: 0, writes: 0 };

type Scan = ResponseOf<"usage">;
type Totals = Scan["total"];
type Sort = "bytes" | "writes";

function sum(a: Totals, b: Totals, sign = 1): Totals {
  const of = (field: keyof Totals) => a[field] + sign * b[field];
  return { keys: of("keys"), bytes: of("bytes"), writes: of("writes") };
}

function largest(groups: readonly PrefixUsage[], sort: Sort): PrefixUsage[] {
  return groups.toSorted((a, b) => b[sort] - a[sort]).slice(0, ROWS_MAX);
}

/** Adds a step to a scan. Keeps the largest groups, and at the end the one that may still grow. */
function merge(scan: Scan, step: Scan, sort: Sort): Scan {
  const all = [...scan.groups];
  for (const group of step.groups) {
    const open = all.at(-1)?.prefix === group.prefix ? all.pop() : undefined;
    all.push({ ...group, ...sum(group, open ?? ZERO) });
  }
  const groups = [...largest(all.slice(0, -1), sort), ...all.slice(-1)];
  return { ...step, groups, total: sum(scan.total, step.total) };
}

export function Usage({ params }: ViewProps) {
  const { prefix = "" } = params;
  const sort = params.sort === "writes" ? "writes" : "bytes";
  const [snapshot, setSnapshot] = useState(0);
  const loaded = useLoad<Scan>(
    [prefix, sort],
    async (ask, show) => {
      let scan: Scan = { groups: [], total: ZERO, next: "", revision: 0, remaining: 0 };
      while (scan.next !== undefined) {
        const position = { from: scan.next, revision: scan.revision };
        scan = merge(
          scan,
          await ask("usage", { prefix, sort, limit: ROWS_MAX, ...position }),
          sort,
        );
        show(scan);
      }
      return scan;
    },
    { snapshot },
  );
  return (
    <>
      <PrefixForm path="/usage" label="Prefix" prefix={prefix} placeholder="all keys" />
      <p class="muted">
        The size of keys and their current values, and how often they were written since they were
        created. The database also holds their history.
      </p>
      <section class="card">
        <header>
          <Crumbs path="/usage" prefix={prefix} revision={0} />
          {loaded.data && <span class="muted">As of revision {loaded.data.revision}</span>}
          <button type="button" class="small" onClick={() => setSnapshot(snapshot + 1)}>
            Scan again
          </button>
        </header>
        <Await loaded={loaded}>
          {(scan) => (
            <div>
              {scan.next !== undefined && (
                <CutShort>Scanning, {plural(scan.remaining, "key")} to go.</CutShort>
              )}
              {scan.total.keys === 0 ? (
                <Empty title="No keys" text="No key begins with this prefix." />
              ) : (
                <Groups {...{ scan, prefix, sort }} />
              )}
            </div>
          )}
        </Await>
      </section>
    </>
  );
}

function Groups({ scan, prefix, sort }: { scan: Scan; prefix: Key; sort: Sort }) {
  const { total } = scan;
  const groups = largest(scan.groups, sort);
  const rest = groups.reduce((left, group) => sum(left, group, -1), total);
  const row = (name: ComponentChildren, { keys, bytes, writes }: Totals) => [
    name,
    numberText(keys),
    <>
      <progress value={bytes} max={total.bytes} aria-label="Share of bytes" />
      {humanBytes(bytes)}
    </>,
    <>
      <progress value={writes} max={total.writes} aria-label="Share of writes" />
      {numberText(writes)}
    </>,
  ];
  const link = ({ prefix: path, isKey }: PrefixUsage) => (
    <Link
      class="mono wrap"
      to={isKey ? urlOf("/keys", { key: path }) : urlOf("/usage", { prefix: path, sort })}
    >
      {keyText(path)}
    </Link>
  );
  const column = (title: string, by: Sort) => (
    <Link to={urlOf("/usage", { prefix, sort: by })}>{by === sort ? `${title} ↓` : title}</Link>
  );
  return (
    <Table
      label="Usage by prefix"
      head={["Prefix or key", "Keys", column("Size", "bytes"), column("Writes", "writes")]}
      rows={[
        row(<strong>Total</strong>, total),
        ...groups.map((group) => row(link(group), group)),
        ...(rest.keys > 0 ? [row(<span class="muted">All others</span>, rest)] : []),
      ]}
    />
  );
}
