/** Everything that is served over plain HTTP on the client URLs, behind one handler. */
import type { Audit } from "#audit";
import { GRPC_OVERHEAD_BYTES } from "#base";
import { JsonGateway, withAccessControl } from "#gateway";
import type { MethodStats } from "#grpc";
import { systemClock, systemTimers } from "#host";
import type { HttpHandler, UnreadResponse } from "#io";
import type { ServedMethods } from "#rpc";
import type { Scheduler } from "#scheduler";
import type { V2Api } from "#v2http";
import type { ServerConfig } from "../config/config.ts";

export interface HttpRoutes {
  readonly methods: ServedMethods;
  readonly stats: ReadonlyMap<string, MethodStats>;
  readonly onCallEnded: (method: MethodStats, code: number, tookMs: number) => void;
  readonly scheduler: Scheduler;
  readonly unread: Set<UnreadResponse>;
  readonly isAuthEnabled: () => boolean;
  readonly v2: Pick<V2Api, "handle"> | undefined;
  readonly audit?: Audit | undefined;
  /** Serves the health, version and metrics paths, and responds with 404 to all others. */
  readonly monitoring: HttpHandler;
}

export function clientHttpHandler(config: ServerConfig, routes: HttpRoutes): HttpHandler {
  const { flags } = config;
  const gateway = flags["enable-grpc-gateway"]
    ? new JsonGateway({
        methods: routes.methods,
        stats: routes.stats,
        onCallEnded: routes.onCallEnded,
        clock: systemClock,
        timers: systemTimers,
        scheduler: routes.scheduler,
        unread: routes.unread,
        messageBytesMax: flags["max-request-bytes"] + GRPC_OVERHEAD_BYTES,
        minorVersion: config.minorVersion,
        // Whether the gateway must refuse client certificates that have a common name. This is off
        // with the cluster secret: every certificate derived from the secret has a common name, so
        // every client would be refused.
        hasCertificateUsers: () =>
          flags["client-cert-auth"] &&
          !config.clientTls.usesSecret &&
          !config.clientTls.verifiesBySecret &&
          config.clientTls.movesFrom === undefined &&
          routes.isAuthEnabled(),
      })
    : undefined;
  const plain: HttpHandler = (request) => routes.v2?.handle(request) ?? routes.monitoring(request);
  // Audit only the other routes here. Gateway requests are already audited as gRPC calls.
  const others = routes.audit?.observeHttp(plain) ?? plain;
  return withAccessControl(
    { corsOrigins: flags.cors, hostWhitelist: flags["host-whitelist"] },
    (request) => gateway?.handle(request) ?? others(request),
  );
}

/** Largest HTTP body, enough for the largest request in base64. Larger bodies get status 413. */
export function httpBodyBytesMax(config: ServerConfig): number {
  return 2 * (config.flags["max-request-bytes"] + GRPC_OVERHEAD_BYTES);
}
