/** What a fleet agent adds to the client and metrics URLs: HTTP routes, a gRPC method, metrics. */
import { errorText } from "#base";
import { Code } from "#errors";
import type { ServerCall } from "#grpc";
import type { HttpHandler, HttpResponse } from "#io";
import { gauge, type Metric } from "#prometheus";
import { parseAs } from "#schema";
import type { Agent } from "./agent.ts";
import { duplicatesAmong } from "./duplicate-ids.ts";
import { FLEET_COMMAND, FleetRefusal } from "./plan/commands.ts";
import { type PublicId, publicStatus, withRealId } from "./public-status.ts";
import { hasVoterZones } from "./record.ts";
import { type FleetStatus, reasonNotToStop } from "./status.ts";

export function respond(status: number, type: string, body: string): HttpResponse {
  return { status, headers: { "content-type": type, "cache-control": "no-store" }, body };
}

export function plain(status: number, line: string): HttpResponse {
  return respond(status, "text/plain; charset=utf-8", `${line}\n`);
}

/** Handles requests for paths below /fleet/, and passes all other requests to `next`. */
export function clientRoutes(agent: Agent, publicId: PublicId, next: HttpHandler): HttpHandler {
  return async (request) => {
    const { path, method } = request;
    if (path === "/health" && !request.query.has("serializable"))
      return unlessLearner(await next(request), agent);
    if (path !== "/fleet/status" && path !== "/fleet/safe-to-stop") return next(request);
    if (method !== "GET" && method !== "HEAD") return plain(405, "Method Not Allowed");
    const status = await agent.status();
    if (path === "/fleet/status") {
      return respond(200, "application/json", JSON.stringify(publicStatus(status, publicId)));
    }
    const refusal = reasonNotToStop(status, agent.report().member?.id);
    return refusal === undefined ? plain(200, "ok") : plain(409, refusal);
  };
}

/**
 * Fails /health on a learner, so that load balancers do not send it clients. This runs after the
 * normal check has passed, because a new member knows its role only once it has caught up.
 */
function unlessLearner(health: HttpResponse, agent: Agent): HttpResponse {
  const { member } = agent.report();
  const isLearner = member?.members.some((row) => row.id === member.id && row.isLearner);
  if (health.status !== 200 || isLearner !== true || hasVoterZones(member?.record)) return health;
  const reason = "this host's member is a learner, and serves no clients yet";
  return respond(503, "application/json", JSON.stringify({ health: "false", reason }));
}

/** Handles the fleet's gRPC method. The caller must have been authorized. */
export function serveCommand(
  agent: Agent,
  publicId: PublicId,
  call: ServerCall,
  request: Buffer,
): void {
  const command = parseAs(FLEET_COMMAND, request.toString());
  if (command === undefined) return call.fail(Code.INVALID_ARGUMENT, "unknown fleet command");
  agent.command(withRealId(command, agent.overview().status(), publicId), true).then(
    (decision) => call.respond(Buffer.from(JSON.stringify({ decision }))),
    (error: unknown) => {
      const isFinal = error instanceof FleetRefusal;
      call.fail(isFinal ? Code.FAILED_PRECONDITION : Code.UNAVAILABLE, errorText(error));
    },
  );
}

/** Metrics of the fleet as this host sees it. */
export function fleetMetrics(agent: Agent): Metric[] {
  const statusGauge = (name: string, help: string, read: (status: FleetStatus) => number): Metric =>
    gauge(name, help, () => read(agent.overview().status()));
  return [
    statusGauge("holdfast_fleet_size", "Number of voters wanted.", ({ size }) => size),
    statusGauge("holdfast_fleet_voters", "Number of voters.", ({ voters }) => voters),
    statusGauge(
      "holdfast_fleet_healthy_voters",
      "Voters that are up and caught up.",
      (now) => now.healthyVoters,
    ),
    statusGauge(
      "holdfast_fleet_standbys",
      "Standby hosts that are ready to run a member.",
      ({ standbys }) => standbys,
    ),
    statusGauge(
      "holdfast_fleet_failure_tolerance",
      "Voters that can fail without loss of quorum.",
      (now) => now.failureTolerance,
    ),
    statusGauge(
      "holdfast_fleet_foreign_hosts",
      "Reachable hosts that belong to another cluster.",
      ({ hosts }) => hosts.filter(({ role }) => role === "foreign").length,
    ),
    statusGauge(
      "holdfast_fleet_duplicate_hosts",
      "Hosts that share their host ID with another host.",
      ({ hosts }) => duplicatesAmong(hosts).flat().length,
    ),
    statusGauge(
      "holdfast_fleet_restart_stopped",
      "1 if the last fleet restart stopped early.",
      ({ restart }) => Number(restart?.state === "stopped"),
    ),
  ];
}
