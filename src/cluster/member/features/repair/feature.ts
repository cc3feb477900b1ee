/** Repair: finds corruption, divergence, disk rollback and other incarnations, and recovers. */
import { STORED_FEATURES } from "#apply";
import { parentOf } from "#base";
import { writePeers } from "#datadir";
import { IncarnationFilter, type RollbackDetector } from "#integrity";
import type { Message } from "#wire";
import type { Core } from "../../core/core.ts";
import type { Feature, RepairPort } from "../../core/feature.ts";
import { IncarnationMonitor } from "./incarnation-monitor.ts";
import { MemberRepair, type MemberRepairOptions } from "./member-repair.ts";
import { repairMetrics } from "./metrics.ts";
import { Replacements } from "./replacements.ts";
import { RollbackRecovery } from "./rollback-recovery.ts";
import { SelfDiagnosis } from "./self-diagnosis.ts";
import { StateRepair } from "./state-repair.ts";
import type { WitnessFile } from "./watermark-files.ts";

export function openRepair(
  core: Core,
  memory: MemberRepairOptions["memory"],
): Feature<undefined> & {
  readonly port: RepairPort;
  readonly detector: RollbackDetector;
  readonly witness: Pick<WitnessFile, "problem"> | undefined;
  readonly disks: Pick<MemberRepair, "isDiskLow" | "storeDiskSpace">;
} {
  const { id, clusterId, disk, recovered, snapshots } = core;
  const { paths, wal, eventLog } = recovered;
  const { filter, rollback, incarnations, peers } = openPeerChecks(core);
  const stateRepair = new StateRepair({
    ...core,
    eventLog,
    directory: parentOf(paths.store),
    damage: recovered.storeLoss,
    isInstalling: () => snapshots.isInstalling,
    resync: (other) => snapshots.resync(other),
  });
  const parts = { ...core, name: core.owner.name, filter, rollback, incarnations, stateRepair };
  const faults = new MemberRepair({
    ...parts,
    memory,
    wal,
    eventLog,
    pacer: recovered.maintenancePacer,
    diskPaths: [paths.wal, paths.store],
    savePeers: (members) => {
      const cluster = { clusterId, incarnation: core.incarnation(), origin: core.origin() };
      return writePeers(disk, paths, { ...cluster, id, members });
    },
    onFatal: core.repairOrFail,
  });
  const diagnosis = new SelfDiagnosis({ ...parts, place: core.owner.place });
  const { consistency: digests } = stateRepair;
  return {
    service: undefined,
    stored: STORED_FEATURES.alarms,
    port: { faults, store: stateRepair, digests, rollback, ...peers },
    detector: rollback.detector,
    witness: rollback.witness,
    disks: faults,
    tick: (nowMs) => {
      faults.tick(nowMs);
      rollback.tick(nowMs);
      incarnations.tick(nowMs);
      diagnosis.tick(nowMs);
    },
    storeReplaced: () => {
      stateRepair.storeReplaced();
      faults.recheckSpaceAlarm();
    },
    close: async (stopped) => {
      incarnations.close();
      await stopped;
      await rollback.close();
      await faults.close();
    },
    findings: { shownTo: "anyone", list: () => diagnosis.findings() },
    metrics: () => repairMetrics(core, faults, digests),
    start: () => rollback.start(),
    followerAnswered: ({ from, digest }) => digests.reported(from, digest),
    applied: ({ header }) => {
      if (core.proposer.isOfEarlierRun(header)) faults.recheckSpaceAlarm();
    },
  };
}

interface PeerChecks {
  readonly filter: IncarnationFilter;
  readonly rollback: RollbackRecovery;
  readonly incarnations: IncarnationMonitor;
  readonly peers: Pick<RepairPort, "filter" | "peers">;
}

/** What compares this member with its peers: for a disk rollback, and for another incarnation. */
function openPeerChecks(core: Core): PeerChecks {
  const { network, cluster, incarnation: own } = core;
  const { boot, knownPeers, eventLog, log, paths } = core.recovered;
  const { name, discovery, tokenId, onReplaced, onRemoved } = core.owner;
  const filter = new IncarnationFilter({ own, unapplied: log.entries });
  const withClaim = (message: Message): Message => {
    filter.sends(message);
    return message;
  };
  const rollback: RollbackRecovery = new RollbackRecovery({
    ...core,
    boot,
    knownPeers,
    eventLog,
    network: {
      releaseOf: (id) => network.releaseOf(id),
      mayRespond: (id) => network.mayRespond?.(id) ?? false,
      send: (message) => network.send(withClaim(message)),
      ...(network.replace && { replace: network.replace.bind(network) }),
    },
    onReplaced,
    onRemoved: () => incarnations.checkRemoval(onRemoved),
  });
  const incarnations = new IncarnationMonitor({
    ...core,
    name,
    discovery,
    tokenId,
    onReplaced,
    own,
    filter,
    dataDirectory: paths.root,
    isBeingReplaced: () => rollback.isBeingReplaced,
  });
  const { detector } = rollback;
  const replacements = new Replacements({ ...core, changes: cluster.changes, detector, filter });
  const peers: PeerChecks["peers"] = {
    filter: {
      mayVote: () => detector.mayVote,
      mayCampaign: () => detector.mayCampaign,
      takes: (message) => detector.takes(message),
      sends: (message) => detector.sends(withClaim(message)),
    },
    peers: {
      admits: (caller) => incarnations.admits(caller),
      isOfThisIncarnation: (message) => filter.takes(message),
      checkRemoval: (removed) => incarnations.checkRemoval(removed),
      replace: (lost, from) => replacements.replaceOrForward(lost, from),
    },
  };
  return { filter, rollback, incarnations, peers };
}
