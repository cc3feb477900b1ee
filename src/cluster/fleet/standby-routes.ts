/** The client and metrics routes of a host without a member. /livez passes, and /readyz fails. */
import { STANDBY_REASON } from "#assessment";
import type { HttpHandler, HttpRequest, HttpResponse } from "#io";
import { exposition } from "#prometheus";
import { isSameCluster } from "#recovery";
import type { Agent } from "./agent.ts";
import { clientRoutes, fleetMetrics, plain, respond } from "./client-api.ts";
import type { PublicId } from "./public-status.ts";

/** The versions that a member on this host would report on /version. */
export interface ServerVersions {
  readonly etcdserver: string;
  readonly holdfast: string;
}

const API_PATH = /^\/(v2|v3|v3beta|v3alpha)(\/|$)/;

/**
 * A response that drops the connection. Every client tries another endpoint after a dropped
 * connection, whereas only some clients do after a 503.
 */
const HANG_UP: HttpResponse = { status: 503, headers: {}, body: "", hangsUp: true };

export function standbyRoutes(
  agent: Agent,
  publicId: PublicId,
  versions: ServerVersions,
): HttpHandler {
  const metrics = fleetMetrics(agent);
  const answer = ({ path, query }: HttpRequest): HttpResponse => {
    if (API_PATH.test(path)) return HANG_UP;
    const reason = agent.report().note ?? STANDBY_REASON;
    switch (path) {
      case "/version":
        return version(agent, versions);
      case "/metrics":
        return respond(200, "text/plain; version=0.0.4; charset=utf-8", exposition(metrics));
      case "/health":
        return respond(503, "application/json", JSON.stringify({ health: "false", reason }));
      case "/livez":
      case "/livez/serializable_read":
        return plain(200, query.has("verbose") ? "[+]agent ok\nok" : "ok");
      default:
        return plain(503, path.startsWith("/readyz") ? `[-]member failed: ${reason}` : reason);
    }
  };
  return clientRoutes(agent, publicId, (request) => Promise.resolve(answer(request)));
}

/**
 * Answers /version with the cluster version that a member reports. A standby must not guess it,
 * because clients use it to choose their API.
 */
function version(agent: Agent, { etcdserver, holdfast }: ServerVersions): HttpResponse {
  const [self, ...others] = agent.hosts();
  const etcdcluster = others
    .filter(({ cluster }) => isSameCluster(cluster, self.cluster))
    .find(({ member }) => member?.clusterVersion !== undefined)?.member?.clusterVersion;
  if (etcdcluster === undefined) return HANG_UP;
  return respond(200, "application/json", JSON.stringify({ etcdserver, etcdcluster, holdfast }));
}
