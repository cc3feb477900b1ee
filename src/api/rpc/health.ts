/**
 * The standard gRPC health service, grpc.health.v1 (HE-01). It knows only the empty service name,
 * which stands for the whole server.
 */
import { denials } from "#audit/call-fields";
import { Code } from "#errors";
import type { ServerStream } from "#grpc";
import type { Clock } from "#io";
import {
  decodeMessage,
  encodeMessage,
  HealthCheckRequestSchema,
  HealthCheckResponseSchema,
  HealthListResponseSchema,
  ServingStatus,
} from "#wire";
import { ROOT_ONLY } from "./policy.ts";
import type { Service } from "./service.ts";

const POLICY = {
  ...ROOT_ONLY,
  caller: "handler",
  inQuarantine: "served",
  audit: denials(),
  gateway: [],
} as const;

/**
 * While the member is stalled, a health check waits for it to recover. The check waits for half of
 * the time until its deadline, but at most this long.
 */
const CHECK_WAIT_MS_MAX = 15_000;
/** The most health checks that may wait for a stall to end. Further checks are answered at once. */
const WAITING_CHECKS_MAX = 1_000;

export interface HealthOptions {
  /** Whether the member believes that it can serve clients. */
  readonly isHealthy: () => boolean;
  /** Whether the member cannot serve now but may recover at any moment, as after a partition. */
  readonly isStalled: () => boolean;
  readonly clock: Clock;
}

export class HealthService implements Service {
  readonly name = "grpc.health.v1.Health";
  readonly methods: Service["methods"] = {
    Check: { ...POLICY, handle: (_, call, request) => this.#check(call, request) },
    List: { ...POLICY, handle: (_: unknown, call: ServerStream) => this.#list(call) },
    Watch: {
      ...POLICY,
      kind: "server_stream",
      duration: "long",
      handle: (_, call, request) => this.#watch(call, request),
    },
  };
  readonly #options: HealthOptions;
  /**
   * Health checks that are waiting for a stall to end, each with the time when its wait expires.
   */
  readonly #checks = new Map<ServerStream, number>();
  #isStopped = false;
  /** Open Health.Watch streams for the whole server, each with the last status sent on it. */
  readonly #watchers = new Map<ServerStream, ServingStatus>();

  constructor(options: HealthOptions) {
    this.#options = options;
  }

  get #status(): ServingStatus {
    const isServing = !this.#isStopped && this.#options.isHealthy();
    return isServing ? ServingStatus.SERVING : ServingStatus.NOT_SERVING;
  }

  /** Sends any status change to the watchers, and answers the checks that need not wait longer. */
  refresh(): void {
    const status = this.#status;
    for (const [call, told] of this.#watchers) if (told !== status) this.#tell(call, status);
    const nowMs = this.#options.clock.monotonicMs();
    for (const [call, dueMs] of this.#checks)
      if (!this.#mayRecover || nowMs >= dueMs) this.#answer(call);
  }

  get #mayRecover(): boolean {
    return !this.#isStopped && !this.#options.isHealthy() && this.#options.isStalled();
  }

  stop(): void {
    this.#isStopped = true;
    this.refresh();
    for (const call of [...this.#watchers.keys()]) call.fail(Code.CANCELLED, "context canceled");
  }

  #check(call: ServerStream, bytes: Buffer): void {
    if (decodeMessage(HealthCheckRequestSchema, bytes).service !== "") {
      call.fail(Code.NOT_FOUND, "unknown service");
      return;
    }
    // Delay the answer while the member may recover. etcd's tests expect SERVING as soon as a
    // partition heals, before the member has caught up.
    const mayWait = Number.isFinite(call.deadlineMs) && this.#checks.size < WAITING_CHECKS_MAX;
    if (!mayWait || !this.#mayRecover) return this.#answer(call);
    const nowMs = this.#options.clock.monotonicMs();
    this.#checks.set(call, nowMs + Math.min((call.deadlineMs - nowMs) / 2, CHECK_WAIT_MS_MAX));
    call.atEnd(() => this.#checks.delete(call));
  }

  #answer(call: ServerStream): void {
    this.#checks.delete(call);
    call.respond(encodeMessage(HealthCheckResponseSchema, { status: this.#status }));
  }

  #list(call: ServerStream): void {
    call.respond(
      encodeMessage(HealthListResponseSchema, { statuses: { "": { status: this.#status } } }),
    );
  }

  #watch(call: ServerStream, bytes: Buffer): void {
    call.atEnd(() => this.#watchers.delete(call));
    if (decodeMessage(HealthCheckRequestSchema, bytes).service !== "") {
      this.#send(call, ServingStatus.SERVICE_UNKNOWN);
      return;
    }
    this.#tell(call, this.#status);
  }

  #tell(call: ServerStream, status: ServingStatus): void {
    this.#watchers.set(call, status);
    this.#send(call, status);
  }

  #send(call: ServerStream, status: ServingStatus): void {
    call.send(encodeMessage(HealthCheckResponseSchema, { status }));
  }
}
