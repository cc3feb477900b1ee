/** Runs the shipped decision of a start for a host of the model. */
import { EMPTY_LINEAGE } from "#lineage";
import type { PeerReport } from "#peer-api";
import { decideStart, type ReadableFacts, type StartDecision } from "#recovery";
import { urlsOf } from "../../../support/fixtures/fleet-reports.ts";
import { lineageOf, type Log } from "./log.ts";
import { idOf, peerMembers } from "./reports.ts";
import type { Holder, Host } from "./world.ts";

/** `given` has the flags and the peers' reports. */
export function startOf({ name, data }: Host, given: Partial<ReadableFacts>): StartDecision {
  const members = data ? peerMembers(data.log) : [];
  return decideStart({
    kind: "readable",
    name,
    peerUrls: urlsOf(name),
    wallMs: 0,
    hasWal: data !== undefined,
    appliedIndex: data?.log.index ?? 0,
    known: data && { clusterId: idOf(data.log.cluster.id), id: idOf(data.id), members },
    knownMembers: members,
    own: data?.log.cluster.incarnation,
    lineage: data ? lineageOf(data.log) : EMPTY_LINEAGE,
    ...{ rejoin: undefined, isForced: false, reports: [], bootstrap: undefined },
    related: [],
    ...given,
  });
}

/** The host's WAL directory has `wal`, which the member `owner` wrote. */
export function startBesideWal(
  { name, data }: Holder,
  owner: string,
  wal: Log,
  peer: PeerReport,
): StartDecision {
  const clusterId = idOf(data.log.cluster.id);
  return decideStart({
    kind: "wal-foreign",
    cause: new Error("the WAL belongs to another member"),
    known: { clusterId, id: idOf(data.id), members: peerMembers(data.log) },
    owner: { clusterId, nodeId: idOf(owner) },
    lineage: lineageOf(data.log),
    walWrites: lineageOf(wal),
    peerUrls: urlsOf(name),
    wallMs: 0,
    reports: [peer],
  });
}

/** The host has its store, and its WAL volume is missing. */
export function startWithoutWal({ data }: Holder, reports: readonly PeerReport[]): StartDecision {
  const { log, id } = data;
  return decideStart({
    kind: "wal-lost",
    cause: new Error("there is no WAL"),
    known: { clusterId: idOf(log.cluster.id), id: idOf(id), members: peerMembers(log) },
    mayReplace: true,
    mayReturn: true,
    reports,
  });
}
