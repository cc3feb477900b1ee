/**
 * Polls a cluster once, requesting every member's status pages, Status and metrics concurrently.
 * Responses that time out are left out, and no member delays another.
 */
import {
  type Client,
  type ClusterMember,
  isRefusal,
  type MemberAlarm,
  type MemberListResponse,
  type StatusResponse,
} from "#client";
import { findingText } from "#runbook";
import { clusterAt, differentClusters } from "./endpoint-clusters.ts";
import { checkMember, healthByStatus, type MemberHealth } from "./member-check.ts";
import { MetricsPage } from "./metrics-page.ts";
import { parseRepairEvents, type RepairEventRow } from "./repair-events.ts";
import { fetchDetails, parseSelfReport, type SelfReport } from "./self-report.ts";
import { tlsProblemOf } from "./tls-problem.ts";

export interface MemberPoll {
  readonly member: ClusterMember;
  readonly health: MemberHealth;
  /** Undefined if the member did not respond. */
  readonly status: StatusResponse | undefined;
  /** The remedy if the member runs but the TLS handshake fails. Undefined if Status responded. */
  readonly tlsProblem: string | undefined;
  /** Describes the member of another cluster that responds at this member's address, if any. */
  readonly foreignMember?: string;
  readonly metrics: MetricsPage | undefined;
  readonly report?: SelfReport | undefined;
  /** The member's repair events; undefined unless its /health/details response includes them. */
  readonly repairEvents?: readonly RepairEventRow[] | undefined;
  /** The member's failing /readyz checks, as `<check>: <reason>`. */
  readonly notReady: readonly string[];
}

export interface ClusterPoll {
  readonly members: readonly MemberPoll[];
  /** The alarms of all members, from the first member that responded. */
  readonly alarms: readonly MemberAlarm[];
  /** Describes each cluster if the endpoints span several. `members` covers only one of them. */
  readonly differentClusters?: readonly string[];
}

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
  /** The member list from the first endpoint that responds. Rejects if none does. */
  list(): Promise<MemberListResponse>;
  /** The response body. Rejects with Go's error text if the request fails or times out. */
  readonly get: (url: string) => Promise<string>;
  status(endpoint: string): Promise<StatusResponse>;
  alarms(endpoint: string): Promise<readonly MemberAlarm[]>;
}

/**
 * Rejects only if the members cannot be listed. A member that has had no leader since it started
 * serves no gRPC; in that case the list comes from the status pages of `endpoints`.
 */
export async function pollCluster(
  reader: ClusterReader,
  endpoints: readonly string[] = [],
): Promise<ClusterPoll> {
  const { clusterId, members: listed } = await listMembers(reader, endpoints);
  const members = listed.map((member) => preferringTls(member, endpoints));
  const clusters = endpoints.length > 1 ? endpoints.map((url) => clusterAt(reader, url)) : [];
  const urls = members.flatMap(({ clientUrls }) => clientUrls);
  const alarms = Promise.any(urls.map((url) => reader.alarms(url))).catch(() => []);
  const first = await Promise.all(members.map((member) => pollMember(reader, member, clusterId)));
  // A member listed as unstarted may be running as part of a separately bootstrapped cluster.
  const foreign = first.flatMap(({ report }) => report?.foreign ?? []);
  const polls = first.map(async (poll) => {
    const { member } = poll;
    const known = foreign.find(({ peerUrls }) =>
      peerUrls.some((url) => member.peerUrls.includes(url)),
    );
    if (member.clientUrls.length > 0 || known === undefined) return poll;
    return await pollMember(reader, { ...member, ...known }, clusterId);
  });
  return {
    members: await Promise.all(polls),
    alarms: await alarms,
    differentClusters: differentClusters(await Promise.all(clusters)),
  };
}

/** A member with --tls-transition advertises http, but an https endpoint for it wins. */
export function preferringTls(member: ClusterMember, endpoints: readonly string[]): ClusterMember {
  const clientUrls = member.clientUrls.map((url) => {
    const secure = url.replace(/^http:/, "https:");
    return endpoints.includes(secure) ? secure : url;
  });
  return { ...member, clientUrls };
}

export async function listMembers(
  reader: ClusterReader,
  endpoints: readonly string[],
): Promise<Pick<SelfReport, "clusterId" | "members">> {
  try {
    const { header, members } = await reader.list();
    return { clusterId: header.clusterId, members };
  } catch (error) {
    const failures: unknown[] = error instanceof AggregateError ? error.errors : [error];
    if (failures.some((failure) => isRefusal(failure, "UserEmpty"))) throw new CredentialsNeeded();
    // Fail on wrong credentials: all calls would be refused, and members would seem leaderless.
    if (failures.some(isOfWrongCredentials)) throw error;
    const pages = endpoints.map((url) =>
      fetchDetails(reader.get, url).then(parseSelfReport, () => undefined),
    );
    const reports = (await Promise.all(pages)).flatMap((report) => report ?? []);
    const [newest] = reports
      .filter(({ members }) => members.some(({ clientUrls }) => clientUrls.length > 0))
      .sort((a, b) => b.revision - a.revision);
    if (newest !== undefined) return newest;
    throw reports.some(({ needs }) => needs === "user") ? new CredentialsNeeded() : error;
  }
}

function isOfWrongCredentials(error: unknown): boolean {
  return isRefusal(error, "AuthFailed") || isRefusal(error, "InvalidAuthToken");
}

function isOfCredentials(error: unknown): boolean {
  return isOfWrongCredentials(error) || isRefusal(error, "UserEmpty");
}

async function pollMember(
  reader: ClusterReader,
  member: ClusterMember,
  clusterId: bigint,
): Promise<MemberPoll> {
  let tlsProblem: string | undefined;
  const get = (url: string): Promise<string> =>
    reader.get(url).catch((error: Error) => {
      tlsProblem ??= tlsProblemOf(error);
      throw error;
    });
  const page = (path: string): Promise<string> =>
    Promise.any(member.clientUrls.map((url) => get(`${url}${path}`)));
  const [checked, status, metrics, notReady, details] = await Promise.all([
    checkMember(member, { minor: reader.minor, get }),
    Promise.any(member.clientUrls.map((url) => reader.status(url))).catch(() => undefined),
    page("/metrics")
      .then((text) => new MetricsPage(text))
      .catch(() => undefined),
    page("/readyz").then(failedChecks, () => []),
    Promise.any(member.clientUrls.map((url) => fetchDetails(get, url))).catch(() => ""),
  ]);
  const report = parseSelfReport(details);
  const pages = {
    metrics,
    notReady,
    report,
    repairEvents: parseRepairEvents(details, member.name),
  };
  if (status === undefined) {
    // A member that never had a leader serves no gRPC, so take its cluster ID from its status page.
    if (report !== undefined && report.clusterId !== clusterId && report.findings.length === 0) {
      return foreignMemberPoll(member, `a member of cluster ${report.clusterId.toString(16)}`);
    }
    return { member, health: checked, status, tlsProblem, ...pages };
  }
  const { header } = status;
  if (header.clusterId !== clusterId) {
    const foreignMember = `member ${header.memberId.toString(16)} of cluster ${header.clusterId.toString(16)}`;
    return foreignMemberPoll(member, foreignMember);
  }
  const poll = { member, status, tlsProblem: undefined, ...pages };
  if (checked.verdict !== "unreachable") return { ...poll, health: checked };
  if (metrics === undefined) return { ...poll, health: healthByStatus(member, status) };
  // /metrics responded, so /health is hanging on its read: unhealthy, whatever Status says.
  const why = "no response from /health";
  const line = `member ${member.id.toString(16)} is unhealthy: ${why}\n`;
  return {
    ...poll,
    health: { member, verdict: "unhealthy", lines: [...checked.lines.slice(0, -1), line] },
    notReady: [...notReady, `linearizable_read: ${why}`],
  };
}

/** The responder belongs to another cluster, so its status is discarded. */
function foreignMemberPoll(member: ClusterMember, foreignMember: string): MemberPoll {
  const line = `member ${member.id.toString(16)} is unreachable: ${foreignMember} answers in its place\n`;
  return {
    member,
    health: { member, verdict: "unreachable", lines: [line] },
    status: undefined,
    tlsProblem: undefined,
    foreignMember,
    metrics: undefined,
    notReady: [],
  };
}

function failedChecks(page: string): string[] {
  return [...page.matchAll(/^\[-\](\S+) failed: (.*)$/gm)].map(
    ([, name, why]) => `${name}: ${why}`,
  );
}

/**
 * Asks all endpoints concurrently for the member list, so that an unresponsive one causes no delay.
 * Rejects with an AggregateError whose message has the reasons.
 */
export async function listByFirst(client: Client, timeoutMs: number): Promise<MemberListResponse> {
  const asked = client.endpoints.map((endpoint) =>
    client.cluster.memberList({ endpoint, timeoutMs, failFast: true, linearizable: false }),
  );
  return await Promise.any(asked).catch(({ errors }: AggregateError) => {
    const reasons = new Set((errors as Error[]).map(({ message }) => message));
    // An endpoint that refuses the credentials has responded.
    const refusal = (errors as Error[]).find(isOfCredentials);
    const message = refusal?.message ?? `no endpoint responds: ${[...reasons].join("; ")}`;
    throw new AggregateError(errors, message);
  });
}

/**
 * Lists the members with a linearizable read, because a partitioned member may respond first with a
 * stale list. Falls back to `listByFirst` without a quorum.
 */
export async function listByMajority(
  client: Client,
  timeoutMs: number,
): Promise<MemberListResponse> {
  const known = listByFirst(client, timeoutMs);
  known.catch(() => undefined);
  const asked = client.endpoints.map((endpoint) =>
    client.cluster.memberList({ endpoint, timeoutMs, failFast: true, linearizable: true }),
  );
  return await Promise.any(asked).catch(() => known);
}

/** Describes members that are running but cannot list the cluster because they lack a quorum. */
export async function waitingMembers(
  reader: ClusterReader,
  endpoints: readonly string[],
): Promise<string[]> {
  const messages = endpoints.map(async (url) => {
    const page = await reader.get(`${url}/health`).catch(() => "");
    const reason = /"reason":"([^"]+)"/.exec(page)?.[1];
    if (reason === undefined) return [];
    if (reason.startsWith("this host is a standby")) {
      const next = "add the voters to --endpoints (`holdfast ctl fleet status` lists them)";
      return [`${url} is a standby and serves no clients; ${next}`];
    }
    const report = await fetchDetails(reader.get, url).then(parseSelfReport, () => undefined);
    const findings = report?.findings.map(findingText) ?? [];
    if (findings.length > 0) return findings;
    // After a disk rollback, starting other members may not help: they may all be running already.
    const next = reason.startsWith("TIME TRAVEL") ? "see its log" : "start the other members";
    return [`${url} is running and waiting for a quorum: ${reason}; ${next}`];
  });
  return (await Promise.all(messages)).flat();
}
