/**
 * Fetches each member's request statistics, grouped by client or by key prefix, and adds them up
 * into rates per second.
 */
import { parseJsonObject, printable } from "#base";
import type { ClusterMember } from "#client";
import { array, type Infer, number, object, parseAs, string } from "#schema";
import { LOAD_PATH } from "./fetch-pages.ts";
import { type ClusterReader, listMembers, preferringTls } from "./list-members.ts";

/** How long members keep their load statistics. */
export const LOAD_RETAINED_SECONDS = 3_600;

export interface LoadQuery {
  readonly by: "client" | "prefix";
  /** The length of the period, and how long ago it ended, in whole seconds. */
  readonly seconds: number;
  readonly agoSeconds: number;
}

export interface LoadRates {
  readonly requestsPerSecond: number;
  readonly failedPerSecond: number;
  readonly bytesInPerSecond: number;
  readonly bytesOutPerSecond: number;
  readonly eventsPerSecond: number;
  /** The watches that are open now; 0 for a period in the past. */
  readonly watches: number;
  /**
   * The time from arrival to response, summed over the requests. A value of 1000 means that one
   * request is in progress on average.
   */
  readonly timeMsPerSecond: number;
  /** The part of `timeMsPerSecond` that the requests spent queued on the member. */
  readonly waitMsPerSecond: number;
}

export interface LoadRow extends LoadRates {
  /** The client or prefix, without unprintable characters. */
  readonly name: string;
}

export interface MemberLoad {
  readonly name: string;
  /** How many seconds the member's statistics cover; 0 if it returned none. */
  readonly seconds: number;
  /** Why the member's load statistics are missing or incomplete. */
  readonly problem?: string;
}

export interface ClusterLoad {
  readonly rows: readonly LoadRow[];
  /** The combined load of everything that is not in `rows`. */
  readonly other: LoadRates;
  readonly total: LoadRates;
  readonly members: readonly MemberLoad[];
}

/** The members refuse to show their load to this user. */
export class RootNeeded extends Error {
  constructor() {
    super("permission denied: the load by client and by prefix needs a user with the role root");
    this.name = "RootNeeded";
  }
}

const COUNTS = {
  requests: number,
  failed: number,
  bytesIn: number,
  bytesOut: number,
  events: number,
  watches: number,
  timeMs: number,
  waitMs: number,
};
const PAGE = object({
  seconds: number,
  rows: array(object({ name: string, ...COUNTS })),
  other: object(COUNTS),
});
type Page = Infer<typeof PAGE>;

/** Sums the load of all members. Rejects if they cannot be listed, or with RootNeeded. */
export async function pollLoad(
  reader: ClusterReader,
  endpoints: readonly string[],
  query: LoadQuery,
): Promise<ClusterLoad> {
  const { members } = await listMembers(reader, endpoints);
  const answers = await Promise.all(
    members.map(async (member) => ({
      name: printable(member.name) || member.id.toString(16),
      page: await pageOf(reader, preferringTls(member, endpoints), query),
    })),
  );
  const byName = new Map<string, LoadRates[]>();
  const others: LoadRates[] = [];
  for (const { page } of answers) {
    if (typeof page === "string") continue;
    others.push(ratesOf(page.other, page.seconds));
    for (const row of page.rows) {
      const name = printable(row.name);
      byName.set(name, [...(byName.get(name) ?? []), ratesOf(row, page.seconds)]);
    }
  }
  const rows = Array.from(byName, ([name, rates]) => ({ name, ...sumRates(rates) }));
  return {
    rows,
    other: sumRates(others),
    total: sumRates([...rows, ...others]),
    members: answers.map(({ name, page }) => memberLoadOf(name, page, query)),
  };
}

/** Fetches one member's load statistics. If there are none, returns the reason as text. */
async function pageOf(
  reader: ClusterReader,
  { clientUrls }: ClusterMember,
  { by, seconds, agoSeconds }: LoadQuery,
): Promise<Page | string> {
  if (clientUrls.length === 0) return "it has not started";
  const get = (path: string): Promise<string> =>
    Promise.any(clientUrls.map((url) => reader.get(url + path)));
  let text: string;
  try {
    text = await get(`${LOAD_PATH}?by=${by}&seconds=${seconds}&ago=${agoSeconds}`);
  } catch (error) {
    const [first] = (error as AggregateError).errors as Error[];
    return `it does not respond: ${printable(first?.message ?? "")}`;
  }
  const page = parseAs(PAGE, text);
  if (page !== undefined) return page;
  if (text.startsWith("permission denied")) throw new RootNeeded();
  const unexpected = `it responds with: ${printable(text.trim().slice(0, 100))}`;
  if (!text.startsWith("404")) return unexpected;
  const { holdfast, etcdserver } = parseJsonObject(await get("/version").catch(() => "")) ?? {};
  const runs = (what: string): string =>
    `it runs ${printable(what)}, which does not count its load`;
  if (typeof holdfast === "string") return runs(`Holdfast ${holdfast}`);
  return typeof etcdserver === "string" ? runs(`etcd ${etcdserver}`) : unexpected;
}

function memberLoadOf(name: string, page: Page | string, query: LoadQuery): MemberLoad {
  if (typeof page === "string") return { name, seconds: 0, problem: page };
  const { seconds } = page;
  if (seconds >= query.seconds / 2) return { name, seconds };
  const problem = `it started recently, and has counted ${Math.round(seconds)} s of this period`;
  return { name, seconds, problem };
}

function ratesOf(counts: Page["other"], seconds: number): LoadRates {
  const rate = (count: number): number => (seconds > 0 ? count / seconds : 0);
  return {
    requestsPerSecond: rate(counts.requests),
    failedPerSecond: rate(counts.failed),
    bytesInPerSecond: rate(counts.bytesIn),
    bytesOutPerSecond: rate(counts.bytesOut),
    eventsPerSecond: rate(counts.events),
    watches: counts.watches,
    timeMsPerSecond: rate(counts.timeMs),
    waitMsPerSecond: rate(counts.waitMs),
  };
}

function sumRates(all: readonly LoadRates[]): LoadRates {
  const sum = (field: keyof LoadRates): number => all.reduce((total, one) => total + one[field], 0);
  return {
    requestsPerSecond: sum("requestsPerSecond"),
    failedPerSecond: sum("failedPerSecond"),
    bytesInPerSecond: sum("bytesInPerSecond"),
    bytesOutPerSecond: sum("bytesOutPerSecond"),
    eventsPerSecond: sum("eventsPerSecond"),
    watches: sum("watches"),
    timeMsPerSecond: sum("timeMsPerSecond"),
    waitMsPerSecond: sum("waitMsPerSecond"),
  };
}

/** Keeps the `count` rows with the largest `field`, in that order, and adds the rest to `other`. */
export function heaviest(load: ClusterLoad, field: keyof LoadRates, count: number): ClusterLoad {
  const rows = load.rows.toSorted(
    (a, b) => b[field] - a[field] || b.bytesOutPerSecond - a.bytesOutPerSecond,
  );
  return {
    ...load,
    rows: rows.slice(0, count),
    other: sumRates([load.other, ...rows.slice(count)]),
  };
}
