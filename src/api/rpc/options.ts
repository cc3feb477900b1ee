/** What the services of the client port are given. */
import type { Audit } from "#audit";
import type { GrpcLimits } from "#grpc";
import type { Clock, HttpRequest, HttpResponse, Logger, Timers } from "#io";
import type { Member } from "#member";
import type { ClientMemory } from "#scheduler";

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
  /** A verified client certificate's common name counts as a user (`--client-cert-auth`). */
  readonly trustsCertificates: boolean;
  /** Limits the streams, watches and waiting calls of each client. Undefined: no limit. */
  readonly clientMemory?: ClientMemory | undefined;
  /** Serves the plain HTTP requests that other members forward, or returns undefined. */
  readonly serveHttp?: (request: HttpRequest) => Promise<HttpResponse> | undefined;
  /** Undefined while the audit log is off. */
  readonly audit?: Audit | undefined;
}
