/** grpc.health.v1 (HE-01): the service "" is the whole server. */
import { denials } from "#audit/call-fields";
import { Code } from "#errors";
import type { ServerStream } from "#grpc";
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
  readonly #isHealthy: () => boolean;
  #isStopped = false;
  /** Open Health.Watch streams for the whole server, each with the last status sent on it. */
  readonly #watchers = new Map<ServerStream, ServingStatus>();

  /** `isHealthy`: whether the member believes that it can serve clients. */
  constructor(isHealthy: () => boolean) {
    this.#isHealthy = isHealthy;
  }

  get #status(): ServingStatus {
    const isServing = !this.#isStopped && this.#isHealthy();
    return isServing ? ServingStatus.SERVING : ServingStatus.NOT_SERVING;
  }

  /** Sends the status to the watchers for which it has changed. */
  refresh(): void {
    const status = this.#status;
    for (const [call, told] of this.#watchers) if (told !== status) this.#tell(call, status);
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
