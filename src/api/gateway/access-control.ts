/** Enforces --cors and --host-whitelist for all HTTP requests on the client URLs. */
import { type HttpHandler, type HttpRequest, plainResponse } from "#io";

export interface AccessOptions {
  /** Origins that browsers may call from. An empty list or "*" allows all origins. */
  readonly corsOrigins: readonly string[];
  /** Host names that requests without TLS may be addressed to. An empty list or "*" allows all. */
  readonly hostWhitelist: readonly string[];
}

export function withAccessControl(options: AccessOptions, handler: HttpHandler): HttpHandler {
  const origins = restriction(options.corsOrigins);
  const hosts = restriction(options.hostWhitelist);
  const anyOrigin = corsHeaders("*");
  return async (request) => {
    if (hosts !== undefined && !request.peer.isTls && !hosts.has(hostNameOf(request))) {
      const host = JSON.stringify(hostNameOf(request));
      const advice = "Add it to --host-whitelist, or use TLS. This prevents DNS rebinding attacks.";
      return plainResponse(421, `The Host header ${host} is not recognized. ${advice}\n`);
    }
    const origin = request.headers["origin"];
    const isAllowed = origins === undefined || origins.has(origin?.toLowerCase() ?? "");
    // Browsers do not apply CORS to WebSockets, so the server has to.
    if (request.isWebSocket && !isAllowed && isCrossOrigin(request)) {
      return plainResponse(403, "WebSocket requests from this origin are not allowed by --cors.\n");
    }
    const response =
      request.method === "OPTIONS"
        ? { status: 200, headers: {}, body: "" }
        : await handler(request);
    const cors =
      origins === undefined
        ? anyOrigin
        : { vary: "Origin", ...(isAllowed && corsHeaders(origin ?? "")) };
    return { ...response, headers: Object.assign({}, cors, response.headers) };
  };
}

/** The allowed origins or hosts in lower case; undefined if the list allows all. */
function restriction(list: readonly string[]): ReadonlySet<string> | undefined {
  if (list.length === 0 || list.includes("*")) return undefined;
  return new Set(list.map((entry) => entry.toLowerCase()));
}

function corsHeaders(origin: string): Record<string, string> {
  return {
    "Access-Control-Allow-Headers": "accept, content-type, authorization",
    "Access-Control-Allow-Methods": "POST, GET, OPTIONS, PUT, DELETE",
    "Access-Control-Allow-Origin": origin,
  };
}

function hostNameOf({ headers }: HttpRequest): string {
  const host = (headers["host"] ?? "").toLowerCase();
  return /^\[(.*)\](?::\d*)?$/.exec(host)?.[1] ?? host.replace(/:\d*$/, "");
}

function isCrossOrigin({ headers }: HttpRequest): boolean {
  const origin = headers["origin"];
  return origin !== undefined && URL.parse(origin)?.host !== headers["host"];
}
