/** The dependencies and settings of the client port's gRPC services. */
import type { Audit } from "#audit";
import type { GrpcLimits } from "#grpc";
import type {
  Clock,
  HttpRequest,
  HttpResponse,
  Logger,
  PeerInfo,
  Timers,
  UnreadResponse,
} from "#io";
import type { Member } from "#member";
import type { ClientMemory } from "#scheduler";

export interface ForwardedCertificates {
  /** The certificates that a client of this member presented, as text. Empty if there are none. */
  chainOf(peer: PeerInfo): string;
  /** Why this member's client port would refuse such a chain, or undefined if it would not. */
  refusalOf(chain: string): string | undefined;
}

export interface RpcOptions {
  readonly member: Member;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly txnOpsMax: number;
  readonly requestBytesMax: number;
  /** The etcd version that Status reports, such as "3.7.1". */
  readonly serverVersion: string;
  /** Streams that require a leader end after three election timeouts without one (FR-21). */
  readonly electionTimeoutMs: number;
  readonly heartbeatMs: number;
  /** The limits of the client port. They also apply to calls that other members forward. */
  readonly grpcLimits?: GrpcLimits;
  /** Whether a verified client certificate's common name is a user (`--client-cert-auth`). */
  readonly trustsCertificates: boolean;
  /** Checks the certificates of forwarded calls. Undefined: no client TLS. */
  readonly certificates?: ForwardedCertificates | undefined;
  /** Limits the streams, watches and waiting calls of each client. Undefined: no limit. */
  readonly clientMemory?: ClientMemory | undefined;
  /** The responses that a member drops first when it is short of memory. */
  readonly unread?: Set<UnreadResponse> | undefined;
  /** Serves an HTTP request that a peer forwarded. Returns undefined if no API here handles it. */
  readonly serveHttp?: (request: HttpRequest) => Promise<HttpResponse> | undefined;
  /** Undefined while the audit log is off. */
  readonly audit?: Audit | undefined;
}
