/** Reports the host's health through HTTP endpoints, Prometheus metrics and StatsD. */
import { createSocket } from "node:dgram";
import { isIPv6 } from "node:net";
import { errorText } from "#base";
import { serveText } from "#host/text-server";
import type { Logger } from "#io";
import { exposition, gauge, type Metric } from "#prometheus";
import { type Problems, REASONS } from "../agent/problems.ts";
import type { Address } from "./daemon-flags.ts";

/** Connections to a health endpoint beyond this number are dropped. */
const CONNECTIONS_MAX = 256;
const HEALTHY = "The cell is healthy! The cell is configured with the correct subnet.\n";

export interface Status {
  readonly problems: Problems;
  readonly isReady: boolean;
  readonly isInGrace: boolean;
  readonly leaseCount: number;
  readonly probeCounts?: Readonly<Record<string, number>> | undefined;
}

type Reply = readonly [status: number, body: string];
export type Routes = (path: string, status: Status) => Reply;

export function flannelDown({ problems }: Status): number {
  return problems.failing.length > 0 ? 1 : 0;
}

function metrics(status: Status): Reply {
  const { problems } = status;
  const byReason = (read: (reason: (typeof REASONS)[number]) => number): Metric["samples"] => {
    return () => REASONS.map((reason) => ({ labels: { reason }, value: read(reason) }));
  };
  const text = exposition([
    gauge(
      "flannel_watchdog_flanneldown",
      "Whether this host's container network is unhealthy.",
      () => flannelDown(status),
    ),
    gauge("holdfast_subnet_ready", "Whether containers can be started.", () =>
      Number(status.isReady),
    ),
    gauge("holdfast_subnet_grace", "Whether new hosts have to wait.", () =>
      Number(status.isInGrace),
    ),
    gauge("holdfast_subnet_leases", "Valid leases in the store.", () => status.leaseCount),
    {
      name: "holdfast_subnet_probes_total",
      help: "Overlay probes, by result: ok, lost, or too-large if only small packets pass.",
      type: "counter",
      samples: () =>
        Object.entries(status.probeCounts ?? {}).map(([result, value]) => ({
          labels: { result },
          value,
        })),
    },
    {
      name: "holdfast_subnet_problem",
      help: "Whether the problem exists now.",
      type: "gauge",
      samples: byReason((reason) => Number(problems.has(reason))),
    },
    {
      name: "holdfast_subnet_problems_total",
      help: "Times the problem was found, including those that were repaired at once.",
      type: "counter",
      samples: byReason((reason) => problems.count(reason)),
    },
  ]);
  return [200, text];
}

/** Serves /metrics, and the health status on any other path, as Cloud Foundry's watchdog does. */
export const watchdogRoutes: Routes = (path, status) => {
  if (path === "/metrics") return metrics(status);
  const lines = status.problems.failing.map(({ reason, detail }) => `${reason}: ${detail}\n`);
  if (lines.length > 0) return [503, lines.join("")];
  return status.isReady ? [200, HEALTHY] : [503, "The cell has no subnet yet.\n"];
};

export const flanneldRoutes: Routes = (path, status) => {
  if (path === "/metrics") return metrics(status);
  if (path === "/healthz") return [200, "flanneld is running"];
  if (path !== "/readyz") return [404, "404 page not found\n"];
  return status.isReady ? [200, "flanneld is ready"] : [503, "flanneld is not ready yet"];
};

/** Serves the routes over HTTP. Resolves once the server is listening. */
export function serve(
  address: Address,
  routes: Routes,
  status: () => Status,
  log: Logger,
): Promise<Disposable> {
  return serveText({
    address,
    contentType: "text/plain; charset=utf-8",
    connectionsMax: CONNECTIONS_MAX,
    answer: (path) => routes(path, status()),
    onError: (error) => log.warn("the health endpoint lost a connection", { error }),
  }).catch((error: unknown) => {
    throw new Error(`cannot serve the health endpoint: ${errorText(error)}`, { cause: error });
  });
}

export interface Statsd extends Disposable {
  /** Sends a value to StatsD. Never rejects: the first of a series of failures is logged. */
  send(value: number): Promise<void>;
}

export function openStatsd({ host, port }: Address, log: Logger): Statsd {
  const socket = createSocket(isIPv6(host) ? "udp6" : "udp4");
  let isFailing = false;
  const report = (error: Error | null): void => {
    if (error !== null && !isFailing) log.warn("cannot send to StatsD", { error });
    isFailing = error !== null;
  };
  socket.on("error", report);
  return {
    send: (value) =>
      new Promise((resolve) => {
        socket.send(`flannel_watchdog.flanneldown:${value}|g\n`, port, host, (error) => {
          report(error);
          resolve();
        });
      }),
    [Symbol.dispose]: () => socket.close(),
  };
}
