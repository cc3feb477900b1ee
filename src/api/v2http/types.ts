import type { Audit } from "#audit";
import type { EtcdError } from "#errors";
import type { Clock, HttpRequest, HttpResponse, Logger, Timers } from "#io";
import type { ClientLoad } from "#load";
import type { Member } from "#member";
import type { PeerTraffic } from "#peer-api";
import type { ClientMemory } from "#scheduler";

/** Forwards a request to another member. Resolves to undefined if it should be served locally. */
export type Forward = (
  request: HttpRequest,
  scope: "store" | "read" | "write",
) => Promise<HttpResponse | EtcdError | undefined>;

export interface V2Options {
  readonly member: Member;
  /** Traffic statistics for each of the other members. */
  readonly traffic: () => readonly PeerTraffic[];
  /** Whether the common name of a verified client certificate identifies a user. */
  readonly trustsCertificates: boolean;
  /** Undefined while the audit log is off. */
  readonly audit?: Audit | undefined;
  /** Limits the waiting requests of each client. Undefined: no limit. */
  readonly clientMemory?: ClientMemory | undefined;
  readonly load: ClientLoad;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}
