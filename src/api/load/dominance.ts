/** Decides whether one client overloads a member at the expense of others. */
import { diagnose, type Finding } from "#runbook";
import type { ClientLoad } from "./client-load.ts";

const PERIOD_SECONDS = 30;
/** A member is overloaded if, on average, this many requests are waiting in its queue. */
const WAITING_MIN = 1;
/** A client is dominant if it accounts for more than this share of all request time. */
const SHARE_MIN = 0.75;

export interface DominantClient {
  /** The client's name, with unprintable bytes escaped. */
  readonly client: string;
  readonly percent: number;
}

/**
 * Returns the client that accounts for most of the request time while requests are queuing up.
 * Returns undefined if no other client uses keys, since the load then harms nobody else.
 */
export function dominantClientOf(load: Pick<ClientLoad, "report">): DominantClient | undefined {
  const { rows, other } = load.report("client", PERIOD_SECONDS);
  const total = (counter: "timeMs" | "waitMs" | "keyRequests" | "watches"): number =>
    rows.reduce((sum, row) => sum + row[counter], other[counter]);
  if (total("waitMs") < WAITING_MIN * PERIOD_SECONDS * 1000) return undefined;
  const timeMs = total("timeMs");
  const heavy = rows.find((row) => row.timeMs > SHARE_MIN * timeMs);
  if (heavy === undefined) return undefined;
  const isAlone = heavy.keyRequests === total("keyRequests") && heavy.watches === total("watches");
  if (isAlone) return undefined;
  return { client: heavy.name, percent: Math.floor((100 * heavy.timeMs) / timeMs) };
}

/** Reports a client that overloads the member. The client's name is shown only to root. */
export function loadFindings(
  name: string,
  load: Pick<ClientLoad, "report">,
  isRoot: boolean,
): Finding[] {
  const dominant = dominantClientOf(load);
  if (dominant === undefined) return [];
  const { client, percent } = dominant;
  return [diagnose("dominant-client", { name, percent, ...(isRoot && { client }) })];
}
