import type { Clock, Logger, PeerTraffic, Timers } from "#io";
import type { Member } from "#member";

export interface V2Options {
  readonly member: Member;
  /** Of all other members. */
  readonly traffic: () => readonly PeerTraffic[];
  /** A verified client certificate's common name is a user. */
  readonly trustsCertificates: boolean;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}
