/** What the shipped decisions get to see of hosts and backups. */
import type { Lineage } from "#lineage";
import type { PeerMember, PeerReport } from "#peer-api";
import type { MemberRow } from "#recovery";
import type { BackupTimeline } from "../../../../src/cluster/backup/timelines/succession.ts";
import type { HostReport, MemberReport } from "../../../../src/cluster/fleet/report.ts";
import { urlsOf } from "../../../support/fixtures/fleet-reports.ts";
import { lineageOf, type Log } from "./log.ts";
import { isRunning, quorumOf, type Sight } from "./raft.ts";
import type { Holder, Host } from "./world.ts";

export const TOKEN = "token";

export function idOf(hex: string): bigint {
  return BigInt(`0x${hex}`);
}

export function lineageOn({ hasGate, data }: Host): Lineage | undefined {
  return hasGate && data ? lineageOf(data.log, data.upgradedAt) : undefined;
}

function rowsOf({ seats }: Log): MemberRow[] {
  return seats.map(({ id, host, isLearner }) => {
    const urls = urlsOf(host);
    return { id, name: host, peerUrls: urls, clientUrls: urls, isLearner };
  });
}

function isJustRestored(log: Log): boolean {
  if (log.entry.kind === "housekeeping")
    return log.parent !== undefined && isJustRestored(log.parent);
  return log.entry.kind === "new-incarnation" && log.restoredAs === log.cluster.id;
}

function memberReport(sight: Sight, host: Holder): MemberReport {
  const { id, log, isQuarantined, service } = host.data;
  const { predecessors, unsettled = [] } = log.record;
  const leader = quorumOf(sight, host)?.[0].data;
  return {
    id,
    leader: leader?.id,
    term: (leader?.log ?? log).term,
    applied: log.index,
    lastTerm: log.term,
    lastIndex: log.index,
    revision: log.revision,
    isServing: !isQuarantined && service !== "waits",
    isFenced: service === "waits",
    isIncumbent: service === "serves",
    isRestored: log.restoredAs !== undefined || log.record.formerUrls !== undefined,
    isJustRestored: isJustRestored(log),
    hasLostData: isQuarantined,
    members: rowsOf(log),
    removed: log.removed,
    // Without an agent, nobody settles an offline recovery.
    record: host.hasAgent
      ? log.record
      : { ...log.record, predecessors: [...unsettled, ...predecessors] },
  };
}

export function hostReport(sight: Sight, host: Host): HostReport {
  const { name, data } = host;
  const listedAt = data?.log.seats.find(({ id }) => id === data.id)?.host ?? name;
  const member = isRunning(host) ? memberReport(sight, host) : undefined;
  const isWalOnly = data?.state === "wal-only";
  const servers = sight.hosts.filter(
    (one) => isRunning(one) && (!exchangeFacts(host, one) || (host.hasAgent && !one.hasAgent)),
  );
  return {
    id: name,
    name,
    zone: "",
    version: "",
    peerUrls: urlsOf(name),
    boot: host.hasAgent ? name : undefined,
    ticket: name + host.ticket,
    pledge: host.bootstrapVote?.ticket,
    bootstrapExpect: host.bootstrapExpect,
    // A host without data enters the cluster that has a leader.
    cluster: ((isWalOnly && sight.quorums[0]?.[0].data) || data)?.log.cluster,
    hasData: data !== undefined && !isWalOnly,
    orphanedWal: isWalOnly ? "/wal" : undefined,
    member,
    stored:
      data && !member && !isWalOnly
        ? {
            memberId: data.id,
            peerUrls: urlsOf(listedAt),
            memberUrls: data.log.seats.flatMap((seat) => urlsOf(seat.host)),
          }
        : undefined,
    lineage: lineageOn(host),
    replacedBy: data?.replacedBy,
    waitsFor: member && data.wait,
    listedUrls: [],
    isRemoved: data?.state === "removed",
    backups: "none",
    neighbors: [],
    servers: servers.flatMap((one) => urlsOf(one.name)),
    setAside: [],
  };
}

/** Without an agent, no process runs on a host that is empty or whose member was removed. */
export function responds({ hasAgent, data }: Host): boolean {
  return hasAgent || (data !== undefined && data.state !== "removed");
}

/** Without the gate, only hosts of one kind learn about each other. */
function exchangeFacts(a: Host, b: Host): boolean {
  return a.hasAgent === b.hasAgent || (a.hasGate && b.hasGate);
}

export function otherHosts({ hosts }: Sight, self: Host): Host[] {
  return hosts.filter((one) => exchangeFacts(self, one) && one.name !== self.name && responds(one));
}

export function hostReports(sight: Sight, self: Host): [HostReport, ...HostReport[]] {
  return [hostReport(sight, self), ...otherHosts(sight, self).map((one) => hostReport(sight, one))];
}

export function peerMembers(log: Log): PeerMember[] {
  return rowsOf(log).map((row) => ({ ...row, id: idOf(row.id) }));
}

export function peerReport(sight: Sight, host: Holder): PeerReport {
  const { id, log } = host.data;
  const leader = quorumOf(sight, host)?.[0].data.id;
  return {
    clusterId: idOf(log.cluster.id),
    id: idOf(id),
    members: peerMembers(log),
    isHoldfast: true,
    leader: idOf(leader ?? "0"),
    isLeader: leader === id,
    incarnation: log.cluster.incarnation,
    data: { keys: 0, revision: log.revision },
    replacing: [],
    ...(log.restoredAs !== undefined && { origin: "restored" }),
    tokenIds: [TOKEN],
    lineage: JSON.stringify(lineageOn(host)),
  };
}

export function backupOf(log: Log): BackupTimeline & { readonly log: Log } {
  const {
    serial,
    cluster: { incarnation },
    revision,
  } = log;
  return { name: `${incarnation}.${serial}`, incarnation, lineage: lineageOf(log), revision, log };
}
