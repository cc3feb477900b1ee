/** Runs the shipped decision of a start for a host of the model. */
import { EMPTY_LINEAGE } from "#lineage";
import {
  decideStart,
  type ReadableFacts,
  type StartDecision,
} from "../../../../src/cluster/member/startup/start-decision.ts";
import { urlsOf } from "../../../support/fixtures/fleet-reports.ts";
import { lineageOf } from "./log.ts";
import { idOf, peerMembers } from "./reports.ts";
import type { Host } from "./world.ts";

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
    ...{ rejoin: undefined, wanted: undefined, isForced: false, reports: [], bootstrap: undefined },
    related: [],
    ...given,
  });
}
