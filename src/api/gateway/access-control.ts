/**
 * Enforces --host-whitelist on the client URLs, and tells browsers which pages --cors lets read the
 * response. The transports have already refused all other pages.
 */
import { allowsOrigin, type HttpHandler, type HttpRequest, plainResponse } from "#io";

export interface AccessOptions {
  /** Origins that browsers may call from, besides the server's own. "*" allows all origins. */
  readonly corsOrigins: readonly string[];
  /** Host names that requests without TLS may be addressed to. An empty list or "*" allows all. */
  readonly hostWhitelist: readonly string[];
}

export function withAccessControl(options: AccessOptions, handler: HttpHandler): HttpHandler {
  const { corsOrigins } = options;
  const hosts = options.hostWhitelist.length > 0 ? restriction(options.hostWhitelist) : undefined;
  const anyOrigin = corsHeaders("*");
  return async (request) => {
    if (hosts !== undefined && !request.peer.isTls && !hosts.has(hostNameOf(request))) {
      const host = JSON.stringify(hostNameOf(request));
      const advice = "Add it to --host-whitelist, or use TLS. This prevents DNS rebinding attacks.";
      return plainResponse(421, `The Host header ${host} is not recognized. ${advice}\n`);
    }
    const response =
      request.method === "OPTIONS"
        ? { status: 200, headers: {}, body: "" }
        : await handler(request);
    const origin = request.headers["origin"] ?? "";
    const cors = corsOrigins.includes("*")
      ? anyOrigin
      : { vary: "Origin", ...(allowsOrigin(corsOrigins, origin) && corsHeaders(origin)) };
    return { ...response, headers: Object.assign({}, cors, response.headers) };
  };
}

/** The allowed hosts in lower case; undefined if the list allows all. */
function restriction(list: readonly string[]): ReadonlySet<string> | undefined {
  if (list.includes("*")) return undefined;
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
