/**
 * `holdfast health` on a simulated fleet. The members' states, the agents' findings, the collector,
 * the poll and the assessment are the shipped ones. Only the requests between them are simulated.
 */
import { type Absence, CLUSTER_REPORT_PATH } from "#assessment";
import { Collector, type HostHealth } from "#exchange";
import { fakeLogger } from "#fakes";
import { type ClusterReader, pollCluster } from "#health-report";
import { MemberStateReader } from "#metrics-and-probes";
import { type Assessment, assessPoll } from "#verdict";
import { alarmName } from "#wire";
import type { SimulatedHost, World } from "./sim-host.ts";

type Reports = ReadonlyMap<SimulatedHost, HostHealth>;

const SILENT: Absence = { kind: "silent", text: "ETIMEDOUT" };
/** For how long a read is awaited before the member counts as failing it. */
const READ_MS = 300;

/** The caller reaches the client ports of `inReach`, and of no other host. */
export async function healthOf(world: World, inReach = world.hosts): Promise<Assessment> {
  const reports = await reportsOf(world);
  const running = inReach.filter(({ isUp }) => isUp);
  const serving = running.filter((host) => reports.get(host)?.member !== undefined);
  const applied = (host: SimulatedHost) => reports.get(host)?.member?.status?.applied ?? 0;
  const { running: member } = serving.sort((a, b) => applied(b) - applied(a))[0].node;
  const noGrpc = () => Promise.reject(new Error("the reports have all that gRPC would give"));
  const reader: ClusterReader = {
    ...{ minor: 7, timeoutMs: 1_000, status: noGrpc, alarms: noGrpc },
    list: async () => ({
      header: { clusterId: member.clusterId, memberId: member.id, revision: 0, raftTerm: 0 },
      members: member.members(),
    }),
    async get(url) {
      const { hostname, pathname } = new URL(url);
      const host = serving.find(({ name }) => name === hostname);
      if (host === undefined) throw new Error("timed out");
      if (pathname === CLUSTER_REPORT_PATH)
        return JSON.stringify(await clusterReportAt(host, world, reports));
      return JSON.stringify({ health: reports.get(host)?.member?.failure === undefined });
    },
  };
  return assessPoll(
    await pollCluster(
      reader,
      running.flatMap(({ node }) => node.clientUrls),
    ),
    7,
  );
}

/** All reports are of one moment, and have the result of a read that began a little earlier. */
async function reportsOf(world: World): Promise<Reports> {
  const readers = new Map(world.cluster.live.map((node) => [node.member, readerOf(node, world)]));
  for (const reader of readers.values()) void reader.read();
  await world.cluster.run(READ_MS);
  const reports = new Map<SimulatedHost, HostHealth>();
  for (const host of world.hosts) {
    const { name, node, agent } = host;
    if (!host.isUp) continue;
    const member = host.facts()?.member && node.member;
    const findings = member ? host.findings() : [];
    reports.set(host, {
      ...{ name, findings, findingsForUsers: findings, faults: member?.faults() ?? [] },
      ...{ settings: {}, unchangedSeconds: 0, encryptsBackups: false, revocations: "" },
      place: { runner: "process", isFleet: agent !== undefined },
      member: member && (readers.get(member) ?? readerOf(node, world)).current(),
      agent: agent?.overview().healthState(),
    });
  }
  return reports;
}

function readerOf(node: SimulatedHost["node"], world: World): MemberStateReader {
  const { running: member, process: timers } = node;
  const isActive = (id: bigint): boolean =>
    world.cluster.live.some((other) => other.id === id && world.canReach(node.host, other.host));
  return new MemberStateReader({
    ...{ member, timers, serverVersion: "3.7.1" },
    electionTimeoutMs: world.cluster.settings.electionTimeoutMs,
    peers: () =>
      member
        .members()
        .flatMap(({ id }) => (id === member.id ? [] : { id, isActive: isActive(id) })),
  });
}

async function clusterReportAt(
  host: SimulatedHost,
  world: World,
  reports: Reports,
): Promise<object> {
  const { running: member, process } = host.node;
  const hostAt = ([url]: readonly string[]) =>
    world.hosts.find(({ node }) => node.peerUrls[0] === url);
  const id = member.id.toString(16);
  const collector = new Collector({
    ...{ id, clock: process, timers: process, logger: fakeLogger(), onRound: () => undefined },
    own: async () => reports.get(host),
    members: () =>
      member.members().map(({ id: other, name, peerUrls, clientUrls, isLearner }) => ({
        ...{ id: other.toString(16), name, peerUrls, clientUrls, isLearner, release: undefined },
        isReplica: member.replica.has(other),
        zone: hostAt(peerUrls)?.zone,
      })),
    standbys: () => host.agent?.overview().standbys() ?? [],
    findingsOf: () => [],
    alarms: () =>
      member
        .alarms()
        .map((row) => ({ memberId: row.memberId.toString(16), alarm: alarmName(row.alarm) })),
    exchange: {
      close: () => undefined,
      refresh: async () => undefined,
      lastReportOf: (urls) => reports.get(hostAt(urls)),
      outcomeOf(urls) {
        const other = hostAt(urls);
        const health = other && world.canReach(host.name, other.name) && reports.get(other);
        return health ? { health } : { absence: SILENT };
      },
    },
  });
  const clusterReport = await collector.clusterReport(1, true);
  collector.close();
  return { clusterId: member.clusterId.toString(16), collector: id, ...clusterReport };
}
