/**
 * Polls a cluster once. Any member gives the picture of all, so one reachable endpoint is enough.
 * Every member is also asked directly, because a partition may hide it from the others.
 */
import type { Picture, PictureMember, PictureStandby } from "#assessment";
import type { MemberAlarm } from "#client";
import { diagnose, type Finding } from "#runbook";
import { clusterAt, differentClusters } from "./endpoint-clusters.ts";
import { fetchPicture, type PicturePage } from "./fetch-picture.ts";
import { type ClusterReader, type Listed, listMembers, preferringTls } from "./list-members.ts";
import { type MemberPoll, pollMember } from "./poll-member.ts";
import { fetchDetails, foreignAddresses, parseSelfReport } from "./self-report.ts";

export interface ClusterPoll {
  /** What each member answered at its client URLs, in the order of `picture.members`. */
  readonly members: readonly MemberPoll[];
  /** The alarms of all members, from the first member that responded. */
  readonly alarms: readonly MemberAlarm[];
  readonly picture: Picture;
}

/** Rejects only if the members cannot be listed. */
export async function pollCluster(
  reader: ClusterReader,
  endpoints: readonly string[] = [],
): Promise<ClusterPoll> {
  const listed = await listMembers(reader, endpoints);
  const { clusterId } = listed;
  const members = listed.members.map((member) => preferringTls(member, endpoints));
  const urls = members.flatMap(({ clientUrls }) => clientUrls);
  const others = endpoints.filter((url) => !urls.includes(url));
  const [first, fetched, clusters, alarms] = await Promise.all([
    Promise.all(members.map((member) => pollMember(reader, member, listed))),
    Promise.all(others.map((url) => fetchPicture(reader, url))),
    Promise.all(endpoints.length > 1 ? endpoints.map((url) => clusterAt(reader, url)) : []),
    Promise.any([...urls, ...others].map((url) => reader.alarms(url))).catch(() => undefined),
  ]);
  const all = [...first, ...fetched]
    .flatMap(({ picture }) => picture ?? [])
    .filter((picture) => picture.clusterId === clusterId.toString(16))
    .sort((a, b) => reportsIn(b) - reportsIn(a));
  // A member without a leader may not know who has joined, left or been promoted since.
  const current = all.some(hasLeader) ? all.filter(hasLeader) : all;
  const isListed = ({ collector }: PicturePage) =>
    members.some(({ id }) => id.toString(16) === collector);
  const pictures = all.filter((picture) => current.includes(picture) || isListed(picture));
  const removed = others.filter((_, at) => {
    const picture = fetched[at]?.picture;
    return picture !== undefined && all.includes(picture) && !pictures.includes(picture);
  });
  const leaderless = others.filter((_, at) => {
    const picture = fetched[at]?.picture;
    return picture !== undefined && !hasLeader(picture);
  });
  const duplicates = await Promise.all(leaderless.map((url) => duplicateAt(reader, url)));
  const polls = await Promise.all(
    first.map((poll) => pollElsewhere(reader, poll, { listed, first, pictures, others })),
  );
  const merged = polls.map((poll) => mergedMember(poll, polls, pictures));
  const faults = merged.flatMap(({ report }) => report?.faults ?? []);
  const isSplitKnown = faults.some(({ state }) => state === "incarnation-conflict");
  // After a recovery, the old members know nothing of the survivor that has left them.
  const conflicts = isSplitKnown ? [] : polls.flatMap((poll) => poll.conflicts ?? []).slice(0, 1);
  const split = isSplitKnown || conflicts.length > 0 ? [] : differentClusters(clusters);
  // A caller that reaches a member beyond its endpoints is behind no tunnel, and should reach all.
  const isInside = first.some(
    ({ member, status }) => status && !member.clientUrls.some((url) => endpoints.includes(url)),
  );
  const expected = isInside ? urls : endpoints;
  const picture = {
    members: merged,
    standbys: mergedStandbys(current),
    alarms: alarms?.map(alarmRow) ?? pictures[0]?.alarms ?? [],
    findings: [
      ...conflicts,
      ...(split.length > 0 ? [diagnose("different-clusters", { name: "", clusters: split })] : []),
      ...(pictures[0]?.findings ?? []),
      ...removed.map((url) => diagnose("endpoint-removed", { name: "", url })),
      ...duplicates.flat(),
      ...polls.flatMap((poll, at) => reachFindings(poll, merged[at] as PictureMember, expected)),
    ],
  };
  return { members: polls, alarms: alarms ?? [], picture };
}

interface FirstRound {
  readonly listed: Listed;
  readonly first: readonly MemberPoll[];
  readonly pictures: readonly PicturePage[];
  /** The endpoints that no member advertises, such as the near end of a tunnel. */
  readonly others: readonly string[];
}

/** Asks a member that gave no report again, if another address of it is known. */
async function pollElsewhere(
  reader: ClusterReader,
  poll: MemberPoll,
  { listed, first, pictures, others }: FirstRound,
): Promise<MemberPoll> {
  const { member } = poll;
  if (poll.report !== undefined) return poll;
  if (member.clientUrls.length === 0) {
    // A member listed as unstarted may be running as part of a separately bootstrapped cluster.
    const known = first
      .flatMap(({ report, details }) => details?.foreign ?? foreignAddresses(report?.faults))
      .find(({ peerUrls }) => peerUrls.some((url) => member.peerUrls.includes(url)));
    return known === undefined ? poll : await pollMember(reader, { ...member, ...known }, listed);
  }
  // Without a picture, only its Status says which member is at the far end of a tunnel.
  if (pictures.length > 0 || poll.absence?.kind !== "silent") return poll;
  const asked = others.map(async (url) => {
    if ((await reader.status(url)).header.memberId === member.id) return url;
    throw new Error(`${url} is another member`);
  });
  const url = await Promise.any(asked).catch(() => undefined);
  if (url === undefined) return poll;
  return await pollMember(reader, { ...member, clientUrls: [url] }, listed);
}

/** A second process of a member is in nobody's picture, so only it can say what it is. */
async function duplicateAt(reader: ClusterReader, url: string): Promise<Finding[]> {
  // It may have been stopped since it gave its picture.
  const text = await fetchDetails(reader.get, url).catch(() => "");
  const { findings = [] } = parseSelfReport(text) ?? {};
  return findings.filter(({ state }) => state === "duplicate-member");
}

function hasLeader({ collector, members }: PicturePage): boolean {
  return members.find(({ id }) => id === collector)?.report?.member?.status?.leader !== undefined;
}

function reportsIn({ members, standbys }: Picture): number {
  return [...members, ...standbys].filter(({ report }) => report !== undefined).length;
}

function alarmRow({ memberId, alarm }: MemberAlarm): Picture["alarms"][number] {
  return { memberId: memberId.toString(16), alarm: alarm.toUpperCase() };
}

/** A member's own report wins over the fallback, and its peers' word over the caller's. */
function mergedMember(
  { member, report: direct, absence: seen, details }: MemberPoll,
  polls: readonly MemberPoll[],
  pictures: readonly PicturePage[],
): PictureMember {
  const id = member.id.toString(16);
  const rows = pictures.flatMap(({ members }) => members.filter((row) => row.id === id));
  const passedOn = rows.find((row) => row.report !== undefined)?.report;
  const report = direct?.isPartial === true ? (passedOn ?? direct) : (direct ?? passedOn);
  const isReachedByPeer = pictures.some(
    ({ collector, members }) =>
      collector !== id && members.some((row) => row.id === id && row.report !== undefined),
  );
  const absences = isReachedByPeer ? [] : rows.flatMap(({ absence }) => absence ?? []);
  const ofPeers = absences.find(({ kind }) => kind !== "silent") ?? absences[0];
  const isForeign = seen?.kind === "foreign" && ofPeers !== undefined;
  const isWhole = report !== undefined && report.isPartial !== true;
  const fromCaller = seen?.kind === "silent" ? undefined : seen;
  const zones = [details, ...polls.map((poll) => poll.details)].map((one) => one?.zones);
  return {
    ...member,
    id,
    ...(rows.some(({ isReplica }) => isReplica === true) && { isReplica: true }),
    zone: [...rows.map((row) => row.zone), ...zones.map((one) => one?.get(member.id))].find(
      Boolean,
    ),
    report,
    absence: isForeign ? seen : (ofPeers ?? (isWhole ? undefined : fromCaller)),
  };
}

function mergedStandbys(pictures: readonly Picture[]): PictureStandby[] {
  const all = pictures.flatMap(({ standbys }) => standbys);
  return [...Map.groupBy(all, ({ name }) => name).values()].flatMap(
    (rows) => rows.find(({ report }) => report !== undefined) ?? rows.slice(0, 1),
  );
}

/** What is wrong between the caller and a member's client URL, whatever the member's health. */
function reachFindings(
  { member, health, absence, picture }: MemberPoll,
  { report }: PictureMember,
  expected: readonly string[],
): Finding[] {
  const name = member.name;
  if (absence?.kind === "tls") return [diagnose("tls-rejected", { name, remedy: absence.text })];
  // Without a report, the assessment says what is wrong.
  if (report === undefined || health.verdict !== "unreachable") return [];
  const url = member.clientUrls.find((one) => expected.includes(one));
  // With a picture, another member has answered at that URL, which has a finding of its own.
  if (url === undefined || picture !== undefined) return [];
  return absence?.kind === "foreign"
    ? [diagnose("address-taken", { name, foreignMember: absence.text })]
    : [diagnose("endpoint-unreachable", { name, url })];
}
