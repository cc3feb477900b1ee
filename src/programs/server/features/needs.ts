/** What the server gives its features. */
import type { Logger } from "#io";
import type { RaftMember } from "#member";
import type { Peers } from "#peer";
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

export interface Running extends Starting {
  readonly member: RaftMember;
  readonly ports: ClientPorts;
  readonly peerPorts: PeerPorts;
  readonly peers: Peers | undefined;
}
