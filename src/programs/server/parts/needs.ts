/**
 * The dependencies that features, such as backups, get from the server at each phase of startup: at
 * the beginning, once the ports are bound, and once the member runs.
 */
import type { Logger } from "#io";
import type { RaftMember } from "#member";
import type { Peers } from "#peer";
import type { Place } from "#runbook";
import type { ThreadMonitor } from "#thread";
import type { ServerConfig } from "../config/config.ts";
import type { ClientPorts } from "../listeners/client-ports.ts";
import type { PeerPorts } from "../listeners/peer-ports.ts";

export interface Starting {
  readonly config: ServerConfig;
  readonly logger: Logger;
  readonly threads: ThreadMonitor;
  readonly isAgent: boolean;
}

export interface Bound extends Starting {
  readonly ports: ClientPorts;
  readonly peerPorts: PeerPorts;
  readonly place: Place;
}

export interface Running extends Bound {
  readonly member: RaftMember;
  readonly peers: Peers | undefined;
  /** Where the member's log ended when it last moved without its cluster's confirmation. */
  readonly movedAtIndex: number | undefined;
}
