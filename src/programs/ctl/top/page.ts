/** Renders the `top` page from two samples of the cluster. No I/O. */
import { incidentLines, incidentsOf, type MemberRow } from "#assessment";
import { bytesText, mapStrings, printable, secondsText } from "#base";
import { columns } from "#cli";
import { assessPoll, type ClusterPoll, type MetricsPage } from "#verdict";

export interface TopPage {
  readonly now: ClusterPoll;
  readonly before: ClusterPoll;
  /** The time between the two samples. */
  readonly seconds: number;
  readonly minor: number;
  /** The start of the first line: the current time. */
  readonly title: string;
  /** The terminal width, at which lines are cut. */
  readonly columns: number;
}

const HEAD = [
  "MEMBER",
  "ROLE",
  "LAG",
  "PUT/S",
  "RANGE/S",
  "TXN/S",
  "WATCHERS",
  "DB SIZE",
  "FSYNC P99",
  "MEMORY",
  "ALARMS",
];
const FSYNC = "etcd_disk_wal_fsync_duration_seconds";
const HANDLED = "grpc_server_handled_total";
const WATCHERS = "etcd_debugging_mvcc_watcher_total";
const MEMORY = "process_resident_memory_bytes";

export function topPage({ now, before, seconds, minor, title, columns }: TopPage): string {
  const found = mapStrings(assessPoll(now, minor), printable);
  const earlier = new Map(before.members.map(({ member, metrics }) => [member.id, metrics]));
  const rates = now.members.map(({ member, metrics }) =>
    ["Put", "Range", "Txn"].map((method) =>
      rateOf(method, metrics, earlier.get(member.id), seconds),
    ),
  );
  const rows = now.members.map(({ member, metrics }, at) => {
    const row = found.rows[at] as MemberRow;
    // etcd does not report its recent fsync latency, so compute it from its histogram.
    const fsyncSeconds = row.fsyncSeconds ?? metrics?.quantile(FSYNC, 0.99, earlier.get(member.id));
    return cellsOf({ ...row, fsyncSeconds }, rates[at] ?? [], metrics);
  });
  const total = (column: number): string =>
    String(rates.reduce((sum, of) => sum + (of[column] ?? 0), 0));
  const term = Math.max(0, ...found.rows.map((row) => row.term ?? 0));
  const revision = Math.max(
    0,
    ...now.clusterReport.members.map(({ report }) => report?.member?.status?.revision ?? 0),
  );
  const lead = found.leader === undefined ? "no leader" : `${found.leader} leads`;
  const head = `${title}  cluster is ${found.verdict}; ${lead}; term ${term}, revision ${revision}`;
  const sums = `all: ${total(0)} puts/s, ${total(1)} ranges/s, ${total(2)} txns/s`;
  const lines = [head, sums, "", ...aligned([HEAD, ...rows]), ""];
  const problems = incidentsOf(found.findings).flatMap(incidentLines);
  return [...lines, ...problems].map((line) => `${line.slice(0, columns)}\n`).join("");
}

/** Requests handled per second; undefined if either sample has no metrics. */
function rateOf(
  method: string,
  now: MetricsPage | undefined,
  before: MetricsPage | undefined,
  seconds: number,
): number | undefined {
  if (now === undefined || before === undefined) return undefined;
  const count = (page: MetricsPage): number => page.sumWhere(HANDLED, "grpc_method", method);
  // A counter that went down means that the member restarted in between.
  const done = count(now) - count(before);
  return Math.round((done < 0 ? count(now) : done) / seconds);
}

function cellsOf(
  row: MemberRow,
  rates: readonly (number | undefined)[],
  metrics: MetricsPage | undefined,
): string[] {
  const text = (value: number | undefined): string => (value === undefined ? "-" : String(value));
  return [
    row.name,
    row.role,
    text(row.lagEntries),
    ...rates.map(text),
    text(metrics?.value(WATCHERS)),
    bytesText(row.dbBytes),
    secondsText(row.fsyncSeconds),
    bytesText(metrics?.value(MEMORY)),
    row.alarms.join(" ") || "-",
  ];
}

function aligned(rows: readonly (readonly string[])[]): string[] {
  return columns(rows).trimEnd().split("\n");
}
