/**
 * Polls a cluster once. Any member returns a report on the whole cluster, so one reachable endpoint
 * is enough. Every member is also asked directly, because a partition may hide it from the others.
 */
import type { ClusterReport } from "#assessment";
import { codeOf, errorText, sharesUrl } from "#base";
import type { ClusterMember } from "#client";
import {
  absenceOf,
  type Answers,
  checkMember,
  type ClusterPoll,
  type EndpointCluster,
  type Fetched,
  foreignAddresses,
  hasLeader,
  type Listed,
  type MemberPoll,
  memberPollOf,
  mergeAnswers,
  MetricsPage,
  type OtherEndpoint,
  parseSelfReport,
  type ClusterReportPage,
} from "#verdict";
import { DETAILS_PATH, fetchDetails, fetchClusterReport } from "./fetch-pages.ts";
import { type ClusterReader, listedIn, listMembers, preferringTls } from "./list-members.ts";

/**
 * Lists the members, polls each of them, and merges the responses. Rejects only if the members
 * cannot be listed.
 */
export async function pollCluster(
  reader: ClusterReader,
  endpoints: readonly string[] = [],
): Promise<ClusterPoll> {
  const first = await fetchAnswers(reader, endpoints, await listMembers(reader, endpoints));
  const side = servingSide(first);
  const answers = side ? await fetchAnswers(reader, endpoints, listedIn(side)) : first;
  return {
    members: answers.polls,
    alarms: answers.alarms ?? [],
    clusterReport: mergeAnswers(answers),
  };
}

/**
 * After a cluster has split, the polled members may be on the side that is fenced, or has no
 * leader. If so, returns a cluster report from the side that serves clients, if any was fetched.
 */
function servingSide({ polls, others }: Answers): ClusterReportPage | undefined {
  const isFenced = ({ collector, members }: ClusterReportPage): boolean =>
    members.some(
      ({ id, report }) =>
        id === collector && report?.faults.some(({ state }) => state === "fenced"),
    );
  const isIdleSide = (page: ClusterReportPage): boolean =>
    !hasLeader(page) &&
    page.members.some(({ report }) =>
      report?.findings.some(({ state }) => state === "history-fork"),
    );
  if (!polls.some(({ clusterReport: page }) => page && (isFenced(page) || isIdleSide(page))))
    return undefined;
  return [...others.map((one) => one.clusterReport), ...polls.map((one) => one.foreignReport)].find(
    (clusterReport) => clusterReport && hasLeader(clusterReport) && !isFenced(clusterReport),
  );
}

async function fetchAnswers(
  reader: ClusterReader,
  endpoints: readonly string[],
  listed: Listed,
): Promise<Answers> {
  const members = listed.members.map((member) => preferringTls(member, endpoints));
  const urls = members.flatMap(({ clientUrls }) => clientUrls);
  const unlisted = endpoints.filter((url) => !urls.includes(url));
  const [asked, others, clusters, alarms] = await Promise.all([
    Promise.all(members.map((member) => pollMember(reader, member, listed))),
    Promise.all(unlisted.map((url) => askOther(reader, url, listed))),
    Promise.all(endpoints.length > 1 ? endpoints.map((url) => clusterAt(reader, url)) : []),
    Promise.any([...urls, ...unlisted].map((url) => reader.alarms(url))).catch(() => undefined),
  ]);
  const hasClusterReport = [...asked, ...others].some(
    ({ clusterReport }) => clusterReport !== undefined,
  );
  const first = hasClusterReport ? asked : await withOneRetried(reader, asked, listed);
  const clusterReports = [...first, ...others]
    .flatMap(({ clusterReport }) => clusterReport ?? [])
    .filter(({ clusterId }) => clusterId === listed.clusterId.toString(16));
  const reached = first.filter(({ status }) => status !== undefined);
  // If a member that the user did not list as an endpoint is reachable, this process is not behind
  // a tunnel. It should then be able to reach every member.
  const isInside = reached.some(({ member }) => !sharesUrl(member.clientUrls, endpoints));
  const round = { listed, first, clusterReports, others: unlisted };
  const [polls, closedStandbys] = await Promise.all([
    Promise.all(first.map((poll) => pollElsewhere(reader, poll, round))),
    probeStandbys(reader, clusterReports, endpoints, isInside || reached.length > 1),
  ]);
  const expected = isInside ? urls : endpoints;
  return { polls, others, clusterReports, clusters, alarms, expected, closedStandbys };
}

/**
 * Fetches one member's health, status, metrics and cluster report from its client URLs. Never
 * rejects, even if the URLs are unreachable.
 */
async function pollMember(
  reader: ClusterReader,
  member: ClusterMember,
  listed: Listed,
): Promise<MemberPoll> {
  let isTimedOut = false;
  const get = (url: string): Promise<string> =>
    reader.get(url).catch((error: unknown) => {
      isTimedOut ||= codeOf(error) === "ETIMEDOUT";
      throw error;
    });
  const first = <T>(ask: (url: string) => Promise<T>): Promise<T | undefined> =>
    Promise.any(member.clientUrls.map(ask)).catch(() => undefined);
  const [checked, status, metrics, fetched] = await Promise.all([
    checkMember(member, { minor: reader.minor, get }),
    first((url) => reader.status(url)),
    first(async (url) => new MetricsPage(await reader.get(`${url}/metrics`))),
    firstClusterReport(reader, member),
  ]);
  const isAnswered = fetched.clusterReport === undefined && fetched.error === undefined;
  const detailsText = isAnswered ? await first((url) => fetchDetails(reader.get, url)) : undefined;
  return memberPollOf({ checked, isTimedOut, status, metrics, fetched, detailsText }, listed);
}

/** Asks all of the member's client URLs, and uses the first response. */
async function firstClusterReport(reader: ClusterReader, member: ClusterMember): Promise<Fetched> {
  const all = member.clientUrls.map((url) => fetchClusterReport(reader, url));
  const answers = all.map(async (one) => {
    const fetched = await one;
    if (fetched.clusterReport === undefined && fetched.error !== undefined) throw fetched.error;
    return fetched;
  });
  const unpublished: Fetched = { absence: { kind: "silent", text: "it has no client URL" } };
  return await Promise.any(answers).catch(() => all[0] ?? unpublished);
}

/**
 * Polls one member again, after no member returned a cluster report in time. A member that collects
 * the report waits half of the timeout for an unresponsive peer. On a busy machine, connecting to
 * all members at once can take the other half, so polling a single member may still succeed.
 */
async function withOneRetried(
  reader: ClusterReader,
  polls: readonly MemberPoll[],
  listed: Listed,
): Promise<readonly MemberPoll[]> {
  const late = polls.find(
    ({ absence, status }) => absence?.isGrpcOnly === false && status?.leader !== 0n,
  );
  if (late === undefined) return polls;
  return polls.with(polls.indexOf(late), await pollMember(reader, late.member, listed));
}

interface FirstRound {
  readonly listed: Listed;
  readonly first: readonly MemberPoll[];
  readonly clusterReports: readonly ClusterReportPage[];
  /** The endpoints that no member advertises, such as the near end of a tunnel. */
  readonly others: readonly string[];
}

/** If a member returned no report, polls it again at another address, if one is known. */
async function pollElsewhere(
  reader: ClusterReader,
  poll: MemberPoll,
  { listed, first, clusterReports, others }: FirstRound,
): Promise<MemberPoll> {
  const { member } = poll;
  if (poll.report !== undefined) return poll;
  if (member.clientUrls.length === 0) {
    // A member without client URLs has not started in this cluster, but may be running in a
    // separately bootstrapped cluster. Look for its address in the conflicts that the other members
    // report.
    const known = first
      .flatMap(({ report, details }) => details?.foreign ?? foreignAddresses(report?.faults))
      .find(({ peerUrls }) => sharesUrl(peerUrls, member.peerUrls));
    return known === undefined ? poll : await pollMember(reader, { ...member, ...known }, listed);
  }
  // A silent member may be reachable through a tunnel, at an endpoint that no member advertises. If
  // there is no cluster report, call Status on each such endpoint to find the member.
  if (clusterReports.length > 0 || poll.absence?.kind !== "silent") return poll;
  const asked = others.map(async (url) => {
    if ((await reader.status(url)).header.memberId === member.id) return url;
    throw new Error(`${url} is another member`);
  });
  const url = await Promise.any(asked).catch(() => undefined);
  if (url === undefined) return poll;
  return await pollMember(reader, { ...member, clientUrls: [url] }, listed);
}

async function askOther(
  reader: ClusterReader,
  url: string,
  listed: Listed,
): Promise<OtherEndpoint> {
  const fetched = await fetchClusterReport(reader, url);
  const { clusterReport } = fetched;
  if (clusterReport === undefined)
    return { url, clusterReport, faults: [], stray: await strayAt(reader, url, fetched, listed) };
  if (hasLeader(clusterReport)) return { url, clusterReport, faults: [] };
  // Ignore a failure: the member may have stopped since it returned its cluster report.
  const text = await fetchDetails(reader.get, url).catch(() => "");
  return { url, clusterReport, faults: parseSelfReport(text)?.faults ?? [] };
}

/** Tells a former etcd member, which has no cluster report, from an endpoint that is down. */
async function strayAt(
  reader: ClusterReader,
  url: string,
  { absence, error }: Fetched & { clusterReport?: undefined },
  { clusterId, members }: Listed,
): Promise<OtherEndpoint["stray"]> {
  if (absence.kind === "old") {
    const { header } = (await reader.status(url).catch(() => undefined)) ?? {};
    const isListed = members.some(({ id }) => id === header?.memberId);
    return header?.clusterId === clusterId && !isListed ? "removed" : undefined;
  }
  // Until its first leader, etcd accepts connections but answers nothing. A cluster report may
  // only be slow, so confirm that with a page that waits for no peer.
  const hangs = (failure: unknown): boolean =>
    codeOf(failure) === "ETIMEDOUT" && (failure as { isConnected?: boolean }).isConnected === true;
  const isHung = hangs(error) && (await fetchDetails(reader.get, url).then(() => false, hangs));
  return isHung ? "hung" : undefined;
}

/**
 * Returns the standbys whose client URLs do not respond. Clients could not reach such a standby
 * after its promotion. Any response counts as a success.
 */
async function probeStandbys(
  reader: ClusterReader,
  clusterReports: readonly ClusterReport[],
  endpoints: readonly string[],
  reachesAll: boolean,
): Promise<Answers["closedStandbys"]> {
  const urls = new Map(
    clusterReports
      .flatMap(({ standbys }) => standbys)
      .flatMap(({ name, report }) => {
        const { clientUrls } = preferringTls({ clientUrls: report?.clientUrls ?? [] }, endpoints);
        const expected = clientUrls.filter((url) => reachesAll || endpoints.includes(url));
        return expected.length === 0 ? [] : [[name, expected] as const];
      }),
  );
  const probes = Array.from(urls, ([name, own]) =>
    Promise.any(own.map((url) => reader.get(url + DETAILS_PATH))).then(
      () => [],
      ({ errors: [error] }: AggregateError) => {
        const text = errorText(error);
        const absence = absenceOf({ absence: { kind: "silent", text }, error }, undefined);
        return [{ name, url: own.join(), absence }];
      },
    ),
  );
  return (await Promise.all(probes)).flat();
}

async function clusterAt(reader: ClusterReader, endpoint: string): Promise<EndpointCluster> {
  const [status, version] = await Promise.all([
    reader.status(endpoint).catch(() => undefined),
    reader.get(`${endpoint}/version`).catch(() => ""),
  ]);
  const incarnation = /"incarnation":"([0-9a-f]+)"/.exec(version)?.[1];
  return { endpoint, clusterId: status?.header.clusterId, incarnation };
}
