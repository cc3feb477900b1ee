/** The state that a member reports on /health/details, which it serves even without a leader. */
import { PICTURE_PATH } from "#assessment";
import { FORMER_DETAILS_PATH, parseJsonObject, stringsOf } from "#base";
import type { ClusterMember } from "#client";
import { type Finding, parseFindings } from "#runbook";

type Address = Pick<ClusterMember, "name" | "peerUrls" | "clientUrls">;

export interface SelfReport {
  readonly clusterId: bigint;
  readonly revision: number;
  readonly members: readonly ClusterMember[];
  /** The zone of each of `members`, by ID. Empty for one that has none, or none that is known. */
  readonly zones: ReadonlyMap<bigint, string>;
  readonly faults: readonly Finding[];
  /** Unsafe settings and, for root, quotas that are nearly full or exceeded. */
  readonly findings: readonly Finding[];
  /** The privilege needed to see more. "user": no credentials were sent, so `members` is empty. */
  readonly needs: "user" | "root" | undefined;
  /** Peers with another incarnation ID, which belong to a separately created cluster. */
  readonly foreign: readonly Address[];
}

type Fields = Readonly<Record<string, unknown>>;

/**
 * The path is below /health because a member without a leader leaves most unknown paths unanswered,
 * whereas older members return 404 for this one at once.
 */
export const DETAILS_PATH = "/health/details";
export const LOAD_PATH = "/health/load";

/** Whether the request should carry the user's credentials. */
export function isDetailsUrl(url: string): boolean {
  const [page = ""] = url.split("?");
  return [DETAILS_PATH, FORMER_DETAILS_PATH, LOAD_PATH, PICTURE_PATH].some((path) =>
    page.endsWith(path),
  );
}

/** Fetches the details page of the member at `clientUrl`, whatever its release. */
export async function fetchDetails(
  get: (url: string) => Promise<string>,
  clientUrl: string,
): Promise<string> {
  const page = await get(clientUrl + DETAILS_PATH);
  return page.startsWith("{") ? page : await get(clientUrl + FORMER_DETAILS_PATH);
}

/** Parses /health/details. Undefined for etcd's and Holdfast 0.1's responses: no findings. */
export function parseSelfReport(page: string): SelfReport | undefined {
  const { clusterId, revision, members, findings, warnings, needs } = parseJsonObject(page) ?? {};
  if (!isId(clusterId) || typeof revision !== "number") return undefined;
  return {
    clusterId: BigInt(`0x${clusterId}`),
    revision,
    members: rowsOf(members).flatMap((row) => {
      const { id, isLearner } = row;
      return isId(id)
        ? [{ id: BigInt(`0x${id}`), ...addressOf(row), isLearner: isLearner === true }]
        : [];
    }),
    zones: new Map(
      rowsOf(members).flatMap(({ id, zone }) =>
        isId(id) ? [[BigInt(`0x${id}`), typeof zone === "string" ? zone : ""] as const] : [],
      ),
    ),
    // The page has older names for these two.
    faults: parseFindings(findings),
    findings: parseFindings(warnings),
    needs: needs === "user" || needs === "root" ? needs : undefined,
    foreign: foreignAddresses(findings),
  };
}

/** The members of other incarnations, which a finding about a conflict with them lists. */
export function foreignAddresses(faults: unknown): Address[] {
  return rowsOf(faults).flatMap(({ peers }) => rowsOf(peers).map(addressOf));
}

function isId(value: unknown): value is string {
  return typeof value === "string" && /^[0-9a-f]{1,16}$/.test(value);
}

function rowsOf(value: unknown): Fields[] {
  return Array.isArray(value) ? value.filter((row) => typeof row === "object" && row !== null) : [];
}

function addressOf({ name, peerUrls, clientUrls }: Fields): Address {
  return {
    name: typeof name === "string" ? name : "",
    peerUrls: stringsOf(peerUrls),
    clientUrls: stringsOf(clientUrls),
  };
}
