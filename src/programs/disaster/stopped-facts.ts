/** Converts a stopped member to HostFacts, so that #recovery can compare it like a running host. */
import { formatId } from "#datadir";
import { type HostFacts, lineageFields } from "#recovery";
import type { Survivor } from "./survivor.ts";

/** Builds a stopped member's HostFacts, using its directory as the host name. */
export function factsOf({
  directory,
  log,
  store,
  storedWrites,
  members,
  repair,
}: Survivor): HostFacts {
  return {
    name: directory,
    peerUrls: [],
    servers: [],
    hasData: true,
    cluster: log && { id: formatId(log.clusterId), incarnation: store?.incarnation },
    ...lineageFields(storedWrites),
    member: log && {
      ...log,
      id: formatId(log.memberId),
      applied: store?.applied.index ?? 0,
      revision: Math.max(storedWrites.logged?.revision ?? 0, store?.revision ?? 0),
      isServing: false,
      isIncumbent: false,
      hasLostData: repair.quarantine !== undefined,
      members: members.map((row) => ({ ...row, id: formatId(row.id) })),
      removed: [],
    },
  };
}
