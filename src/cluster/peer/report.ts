/**
 * Encodes and decodes a `PeerReport`, which is a member's description of itself and its cluster.
 * The report is sent as the response to etcd's `GET /members`, with Holdfast's additional fields in
 * the response headers.
 */
import { formatId } from "#datadir";
import type { HttpHeaders } from "#io";
import { parseOrigin, type PeerCaller, type PeerReport } from "#peer-api";
import { fetchCluster, fetchIsLeader, type FetchOptions } from "./fetch.ts";
import { HEADER, parseId } from "./versions.ts";

export function reportHeaders(report: PeerReport): HttpHeaders {
  const { leader, data, replacing, holdsData, tokenIds, keptMinorVersion, parent } = report;
  return {
    [HEADER.leader]: formatId(leader),
    ...(data && { [HEADER.keys]: String(data.keys), [HEADER.revision]: String(data.revision) }),
    ...(replacing.length > 0 && { [HEADER.replacing]: replacing.map(formatId).join(",") }),
    ...(holdsData !== undefined && { [HEADER.holdsData]: String(holdsData) }),
    ...(tokenIds !== undefined && { [HEADER.tokenIds]: tokenIds.join(",") }),
    ...(keptMinorVersion !== undefined && { [HEADER.keptMinorVersion]: `3.${keptMinorVersion}` }),
    ...(parent !== undefined && { [HEADER.parent]: parent }),
    ...(report.lineage !== undefined && { [HEADER.lineage]: report.lineage }),
  };
}

/**
 * Fetches a report from each peer URL in parallel. Leaves out peers that do not respond or that
 * list no members, and passes their errors to `onFailure`.
 */
export async function fetchPeerReports(
  options: FetchOptions,
  urls: readonly string[],
  onFailure?: (url: string, error: unknown) => void,
): Promise<PeerReport[]> {
  const outcomes = await Promise.allSettled(urls.map((url) => fetchReport(options, url)));
  return outcomes.flatMap((outcome, at) => {
    if (outcome.status === "fulfilled") return [outcome.value];
    onFailure?.(urls[at] as string, outcome.reason);
    return [];
  });
}

async function fetchReport(options: FetchOptions, url: string): Promise<PeerReport> {
  const { clusterId, members, headers } = await fetchCluster(options, [url]);
  const id = parseId(headers[HEADER.memberId]);
  const leaderHeader = headers[HEADER.leader];
  // If the peer does not report its leader in a header, ask whether it is the leader. etcd does not
  // respond to that request while it has no leader, so treat a failure as "no".
  const isLeader =
    leaderHeader === undefined
      ? await fetchIsLeader(options, url).catch(() => false)
      : parseId(leaderHeader) === id;
  const listedId = members.find(({ peerUrls }) => peerUrls.includes(url))?.id ?? id;
  const [keys, revision] = [Number(headers[HEADER.keys]), Number(headers[HEADER.revision])];
  return {
    clusterId,
    id,
    members,
    isHoldfast: headers[HEADER.holdfastVersion] !== undefined,
    leader: leaderHeader === undefined && isLeader ? listedId : parseId(leaderHeader),
    isLeader,
    incarnation: incarnationOf(headers),
    data: Number.isSafeInteger(keys + revision) ? { keys, revision } : undefined,
    replacing: listOf(headers[HEADER.replacing]).map(parseId),
    ...(headers[HEADER.parent] !== undefined && { parent: headers[HEADER.parent] }),
    ...originOf(headers),
    ...lineageOf(headers),
    ...additionsOf(headers),
  };
}

/** Reads what a Holdfast member reports about its data. Empty for etcd. */
function additionsOf(headers: HttpHeaders): Partial<PeerReport> {
  const holdsData = headers[HEADER.holdsData];
  if (holdsData === undefined) return {};
  const minor = /^3\.(\d)$/.exec(headers[HEADER.keptMinorVersion] ?? "")?.[1];
  return {
    holdsData: holdsData === "true",
    tokenIds: listOf(headers[HEADER.tokenIds]),
    keptMinorVersion: minor === undefined ? undefined : Number(minor),
  };
}

function originOf(headers: HttpHeaders): Pick<PeerCaller, "origin"> {
  const origin = parseOrigin(headers[HEADER.origin]);
  return origin === undefined ? {} : { origin };
}

/**
 * Reads the sending member's identity from a request's headers. Returns undefined if the headers
 * have no member ID.
 */
export function callerOf(headers: HttpHeaders): PeerCaller | undefined {
  const id = parseId(headers[HEADER.from]);
  if (id === 0n) return undefined;
  const peerUrls = listOf(headers[HEADER.peerUrls]);
  return {
    id,
    peerUrls,
    incarnation: incarnationOf(headers),
    ...originOf(headers),
    ...lineageOf(headers),
  };
}

/** The member that a request is meant for, or 0 if it names none. */
export function calleeOf(headers: HttpHeaders): bigint {
  return parseId(headers[HEADER.raftTo]);
}

function lineageOf({ [HEADER.lineage]: lineage }: HttpHeaders): Pick<PeerCaller, "lineage"> {
  return lineage === undefined ? {} : { lineage };
}

function incarnationOf(headers: HttpHeaders): string | undefined {
  const text = headers[HEADER.incarnation];
  return text !== undefined && /^[0-9a-f]{16}$/.test(text) ? text : undefined;
}

function listOf(text: string | undefined): string[] {
  return (text ?? "").split(",").filter((item) => item !== "");
}
