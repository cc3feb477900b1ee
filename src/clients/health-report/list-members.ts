/** Lists a cluster's members through its endpoints, even while it has no leader. */
import { STANDBY_REASON } from "#assessment";
import { parseJsonObject } from "#base";
import {
  type Client,
  type ClusterMember,
  isRefusal,
  type MemberAlarm,
  type MemberListResponse,
  type StatusResponse,
} from "#client";
import { findingText, relationsOf } from "#runbook";
import { type Listed, parseSelfReport, type ClusterReportPage } from "#verdict";
import { fetchDetails, fetchClusterReport } from "./fetch-pages.ts";

class CredentialsNeeded extends Error {
  constructor() {
    super(
      "authentication is enabled, and listing the members needs credentials; pass --user " +
        "(or ETCDCTL_USER), --auth-jwt-token, or a user's --cert and --key",
    );
    this.name = "CredentialsNeeded";
  }
}

/** The requests that `pollCluster` makes. Tests supply their own implementation. */
export interface ClusterReader {
  readonly minor: number;
  /** The time limit of each request. */
  readonly timeoutMs: number;
  /** The member list from the first endpoint that responds. Rejects if none does. */
  list(): Promise<MemberListResponse>;
  /** The response body. Rejects with Go's error text if the request fails or times out. */
  readonly get: (url: string) => Promise<string>;
  status(endpoint: string): Promise<StatusResponse>;
  alarms(endpoint: string): Promise<readonly MemberAlarm[]>;
}

/**
 * Switches a member's client URLs to https where the user gave that form as an endpoint. A member
 * with --tls-transition advertises http, but accepts both.
 */
export function preferringTls<Host extends Pick<ClusterMember, "clientUrls">>(
  member: Host,
  endpoints: readonly string[],
): Host {
  const clientUrls = member.clientUrls.map((url) => {
    const secure = url.replace(/^http:/, "https:");
    return endpoints.includes(secure) ? secure : url;
  });
  return { ...member, clientUrls };
}

/**
 * Lists the members over gRPC, or else from the status pages of `endpoints`. The fallback is for
 * standbys and for members that have had no leader since they started: neither serves gRPC.
 */
export async function listMembers(
  reader: ClusterReader,
  endpoints: readonly string[],
): Promise<Listed> {
  try {
    const { header, members } = await reader.list();
    return { clusterId: header.clusterId, members };
  } catch (error) {
    const failures: unknown[] = error instanceof AggregateError ? error.errors : [error];
    if (failures.some((failure) => isRefusal(failure, "UserEmpty"))) throw new CredentialsNeeded();
    // Do not fall back if the credentials are wrong. Every later call would be refused too, and the
    // members would be reported as having no leader.
    if (failures.some(isOfWrongCredentials)) throw error;
    const pages = endpoints.map((url) =>
      fetchDetails(reader.get, url).then(parseSelfReport, () => undefined),
    );
    const clusterReports = Promise.all(endpoints.map((url) => fetchClusterReport(reader, url)));
    const reports = (await Promise.all(pages)).flatMap((report) => report ?? []);
    const [newest] = reports
      .filter(({ members }) => members.some(({ clientUrls }) => clientUrls.length > 0))
      .sort((a, b) => b.revision - a.revision);
    if (newest !== undefined) return newest;
    const { clusterReport } =
      (await clusterReports).find((one) => one.clusterReport?.isRelayed) ?? {};
    if (clusterReport !== undefined) return listedIn(clusterReport);
    throw reports.some(({ needs }) => needs === "user") ? new CredentialsNeeded() : error;
  }
}

export function listedIn(clusterReport: ClusterReportPage): Listed {
  const members = clusterReport.members.map(({ id, name, peerUrls, clientUrls, isLearner }) => {
    return { id: BigInt(`0x${id}`), name, peerUrls, clientUrls, isLearner };
  });
  return { clusterId: BigInt(`0x${clusterReport.clusterId}`), members };
}

function isOfWrongCredentials(error: unknown): boolean {
  return isRefusal(error, "AuthFailed") || isRefusal(error, "InvalidAuthToken");
}

function isOfCredentials(error: unknown): boolean {
  return isOfWrongCredentials(error) || isRefusal(error, "UserEmpty");
}

function firstList({ cluster, endpoints }: Client, timeoutMs: number, linearizable: boolean) {
  const options = { timeoutMs, failFast: true, linearizable };
  return Promise.any(endpoints.map((endpoint) => cluster.memberList({ endpoint, ...options })));
}

/**
 * Asks all endpoints concurrently for the member list, so that an unresponsive one causes no delay.
 * Rejects with an AggregateError whose message has the reasons.
 */
export async function listByFirst(client: Client, timeoutMs: number): Promise<MemberListResponse> {
  return await firstList(client, timeoutMs, false).catch(({ errors }: AggregateError) => {
    const reasons = new Set((errors as Error[]).map(({ message }) => message));
    // If an endpoint refused the credentials, report that instead of "no endpoint responds".
    const refusal = (errors as Error[]).find(isOfCredentials);
    const message = refusal?.message ?? `no endpoint responds: ${[...reasons].join("; ")}`;
    throw new AggregateError(errors, message);
  });
}

/** How long a report waits for a quorum's list, since it must also be quick without a quorum. */
export const QUORUM_MS = 500;

/**
 * Lists the members with a linearizable read, because a partitioned member may respond first with a
 * stale list. Falls back to `listByFirst` if no quorum responds within `quorumMs`.
 */
export async function listByMajority(
  client: Client,
  timeoutMs: number,
  quorumMs = timeoutMs,
): Promise<MemberListResponse> {
  const known = listByFirst(client, timeoutMs);
  known.catch(() => undefined);
  return await firstList(client, Math.min(quorumMs, timeoutMs), true).catch(() => known);
}

/** The reasons on /health of a member that has no leader, or whose leader confirms no read. */
const LOST_QUORUM = /^(RAFT NO LEADER|RANGE ERROR)/;

/** Describes members that are running but cannot list the cluster because they lack a quorum. */
export async function waitingMembers(
  reader: ClusterReader,
  endpoints: readonly string[],
): Promise<string[]> {
  const messages = endpoints.map(async (url) => {
    const page = await reader.get(`${url}/health`).catch(() => "");
    const reason = parseJsonObject(page)?.["reason"];
    if (typeof reason !== "string" || reason === "") return [];
    if (reason === STANDBY_REASON) {
      const next = "add the voters to --endpoints (`holdfast ctl fleet status` lists them)";
      const fetched = await fetchClusterReport(reader, url);
      const why =
        fetched.clusterReport === undefined && !fetched.error ? ` (${fetched.absence.text})` : "";
      return [`${url} is a standby and serves no clients${why}; ${next}`];
    }
    const report = await fetchDetails(reader.get, url).then(parseSelfReport, () => undefined);
    const splits = report?.findings.filter((finding) => relationsOf(finding).isSplit) ?? [];
    const faults = [...(report?.faults ?? []), ...splits].map(findingText);
    if (faults.length > 0) return faults;
    // A member gives its reason in capitals, as etcd does. A lowercase reason comes from `holdfast
    // agent`, and already includes advice.
    if (/^[a-z]/.test(reason)) return [`${url} serves no clients: ${reason}`];
    return LOST_QUORUM.test(reason)
      ? [`${url} is running and waiting for a quorum: ${reason}; start the other members`]
      : [`${url} is running, and reports ${reason}; see its log`];
  });
  return (await Promise.all(messages)).flat();
}
