/** Makes a member's clients wait at its start, for as long as its agent gives a reason. */
import { systemTimers } from "#host";
import { type HttpHandler, type Logger, plainResponse, waitAtMost } from "#io";
import { diagnose } from "#runbook";
import type { Feature } from "../parts/feature.ts";

const POLL_MS = 20;
/** A longer wait is logged, and ends an HTTP request with status 503. */
const LONG_MS = 5_000;

export interface ClientHold {
  /** Never resolves if the member stops first. */
  readonly released: Promise<void>;
  /** Holds the requests to the JSON gateway and the v2 API, and lets probes pass. */
  around(handler: HttpHandler): HttpHandler;
}

/** The hold ends for good when `reasonNow` first returns undefined. */
export function holdClients(
  reasonNow: () => string | undefined,
  logger: Logger,
): Feature<ClientHold> {
  const { promise: released, resolve } = Promise.withResolvers<void>();
  let reason: string | undefined;
  const poll = (): void => {
    reason = reasonNow();
    if (reason !== undefined) return;
    stop();
    resolve();
  };
  const timers = [
    systemTimers.every(POLL_MS, poll),
    systemTimers.after(LONG_MS, () => logger.warn("holding client requests", { reason })),
  ];
  const stop = (): void => timers.forEach((timer) => timer.cancel());
  poll();
  const around = (handler: HttpHandler): HttpHandler => {
    const held: HttpHandler = async (request) => {
      await waitAtMost(systemTimers, LONG_MS, released);
      return reason === undefined ? handler(request) : plainResponse(503, `${reason}\n`);
    };
    return (request) =>
      reason !== undefined && /^\/v[23]\w*\//.test(request.path) ? held(request) : handler(request);
  };
  return {
    service: { released, around },
    close: { stage: "serving", run: stop },
    findings: () =>
      reason === undefined
        ? []
        : [diagnose("fleet-blocked", { name: "", rule: "bootstrap", text: reason })],
    metrics: undefined,
  };
}
