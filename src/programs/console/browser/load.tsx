/** Which clients and prefixes load the cluster, now or in the last hour. */
import type { ComponentChildren } from "preact";
import type { LoadView } from "../api.ts";
import { keyOf } from "./format.tsx";
import { Await, CutShort, useCall } from "./loading.tsx";
import { Empty, Table, type ViewProps } from "./parts.tsx";
import { Link, urlOf } from "./router.tsx";

const GROUPINGS = { client: "By client", prefix: "By prefix" };
const PERIODS = { 5: "Now", 60: "1 min", 300: "5 min", 900: "15 min", 3600: "1 hour" };

export function Load({ params: { by = "client", seconds = "5", sort = "time" } }: ViewProps) {
  const loaded = useCall("load", { by, seconds: Number(seconds), sort }, { everyMs: 2_000 });
  const chosen = { by, seconds, sort };
  const choice = (name: keyof typeof chosen, value: string, title: string) => (
    <Link to={urlOf("/load", { ...chosen, [name]: value })} aria-current={chosen[name] === value}>
      {title}
    </Link>
  );
  const tabs = (label: string, name: keyof typeof chosen, titles: Record<string, string>) => (
    <nav class="tabs" aria-label={label}>
      {Object.entries(titles).map(([value, title]) => choice(name, value, title))}
    </nav>
  );
  const table = ({ columns, rows, other, total }: LoadView) => (
    <Table
      label={`Load by ${by}`}
      head={[
        by === "client" ? "Client" : "Prefix",
        "Share",
        ...columns.map(({ name, title }) =>
          choice("sort", name, name === sort ? `${title} ↓` : title),
        ),
      ]}
      rows={[
        ...rows.map((row) => cellsOf(<Name name={row.name} isKey={by === "prefix"} />, row)),
        ...(other === undefined ? [] : [cellsOf(<span class="muted">Other</span>, other)]),
        [<strong>Total</strong>, "", ...total.cells],
      ]}
    />
  );
  return (
    <>
      <p class="muted">
        Rates are summed over all members. Time runs from a request's arrival to its response, and
        includes its wait in the queue. Choose a column to sort by it.
      </p>
      <section class="card">
        <header>
          {tabs("Grouping", "by", GROUPINGS)}
          {tabs("Period", "seconds", PERIODS)}
        </header>
        <Await loaded={loaded}>
          {(load) => (
            <>
              {load.members.map(
                ({ name, problem }) => problem && <CutShort>{`${name}: ${problem}`}</CutShort>,
              )}
              {load.rows.length === 0 ? (
                <Empty title="No load" text="No member has counted a request in this period." />
              ) : (
                table(load)
              )}
            </>
          )}
        </Await>
      </section>
    </>
  );
}

function cellsOf(name: ComponentChildren, { share, cells }: LoadView["total"]) {
  const bar = <progress value={share} aria-label="Share of the sorted column" />;
  return [
    name,
    <>
      {bar}
      {`${Math.round(share * 100)} %`}
    </>,
    ...cells,
  ];
}

/** A row's name. A prefix that ends in "/" links to its keys, unless it contains escapes. */
function Name({ name, isKey }: { name: string; isKey: boolean }) {
  if (!isKey || !/^[^\\]*\/$/.test(name)) return <span class="mono">{name}</span>;
  return (
    <Link class="mono" to={urlOf("/keys", { prefix: keyOf(name) })}>
      {name}
    </Link>
  );
}
