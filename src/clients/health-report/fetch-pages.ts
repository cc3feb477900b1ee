/**
 * Fetches two of a member's HTTP health pages: the cluster report, which the member collects from
 * its peers, and the details page, which describes the member itself.
 */
import { assess, CLUSTER_REPORT_PATH } from "#assessment";
import type { Finding } from "#runbook";
import { type Fetched, parseClusterReport } from "#verdict";

/**
 * The path of a member's details page. It is below /health so that etcd, which lacks the page,
 * returns 404 at once. Without a leader, it would not answer most other unknown paths.
 */
export const DETAILS_PATH = "/health/details";
export const LOAD_PATH = "/health/load";

interface Reader {
  readonly timeoutMs: number;
  readonly get: (url: string) => Promise<string>;
}

/**
 * Fetches a member's cluster report, and never rejects. The member is told to wait for its peers
 * for half of `reader.timeoutMs`.
 */
export async function fetchClusterReport(reader: Reader, url: string): Promise<Fetched> {
  try {
    const waitMs = Math.ceil(reader.timeoutMs / 2);
    return parseClusterReport(url, await reader.get(`${url}${CLUSTER_REPORT_PATH}?wait=${waitMs}`));
  } catch (thrown) {
    const error = thrown as Error;
    return { absence: { kind: "silent", text: `${url}: ${error.message}` }, error };
  }
}

/**
 * The findings in the cluster report of the first endpoint that has a leader, or else of any
 * endpoint. Undefined if no endpoint returns a report.
 */
export async function findingsAt(
  reader: Reader,
  endpoints: readonly string[],
): Promise<readonly Finding[] | undefined> {
  let leaderless: readonly Finding[] | undefined;
  const asked = endpoints.map(async (url) => {
    const { clusterReport } = await fetchClusterReport(reader, url);
    const found = clusterReport && assess(clusterReport);
    if (found?.leader !== undefined) return found.findings;
    leaderless ??= found?.findings;
    throw new Error(`${url} did not return a cluster report with a leader`);
  });
  return await Promise.any(asked).catch(() => leaderless);
}

/**
 * Whether `url` is one of the detailed health pages. Requests for these should carry the user's
 * credentials.
 */
export function isDetailsUrl(url: string): boolean {
  const [page = ""] = url.split("?");
  return [DETAILS_PATH, LOAD_PATH, CLUSTER_REPORT_PATH].some((path) => page.endsWith(path));
}

/** Fetches the details page of the member at `clientUrl`. */
export function fetchDetails(
  get: (url: string) => Promise<string>,
  clientUrl: string,
): Promise<string> {
  return get(clientUrl + DETAILS_PATH);
}
