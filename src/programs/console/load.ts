/** The load view: which clients and prefixes the cluster spends its time on. */
import {
  type ClusterLoad,
  heaviest,
  isIdle,
  LOAD_COLUMNS,
  LOAD_RETAINED_SECONDS,
  type LoadQuery,
  type LoadRates,
  loadCells,
} from "#health-report";
import type { LoadView } from "./api.ts";
import { type RequestFields, RequestRefused } from "./request.ts";

const ROWS_MAX = 50;

export async function readLoad(
  poll: (query: LoadQuery) => Promise<ClusterLoad>,
  fields: RequestFields,
): Promise<LoadView> {
  const by = fields.text("by");
  if (by !== "client" && by !== "prefix") {
    throw new RequestRefused("invalid", '"by" must be client or prefix.');
  }
  const seconds = fields.count("seconds");
  if (seconds < 1 || seconds > LOAD_RETAINED_SECONDS) {
    throw new RequestRefused("invalid", `"seconds" must be from 1 to ${LOAD_RETAINED_SECONDS}.`);
  }
  const sort = LOAD_COLUMNS.find(({ name }) => name === fields.text("sort"));
  if (sort === undefined) throw new RequestRefused("invalid", '"sort" must name a column.');
  const load = await poll({ by, seconds, agoSeconds: 0 });
  const { rows, other, total, members } = heaviest(load, sort.field, ROWS_MAX);
  const rowOf = (rates: LoadRates): LoadView["total"] => ({
    share: rates[sort.field] / (total[sort.field] || 1),
    cells: loadCells(rates, false),
  });
  return {
    columns: LOAD_COLUMNS.map(({ name, title }) => ({ name, title })),
    rows: rows.map((row) => ({ name: row.name, ...rowOf(row) })),
    other: isIdle(other) ? undefined : rowOf(other),
    total: rowOf(total),
    members,
  };
}
