/** Enforces --cors and --host-whitelist for all HTTP requests on the client URLs. */
import { type HttpHandler, type HttpRequest, plainResponse } from "#io";

export interface AccessOptions {
  /** Origins that browsers may call from, besides the server's own. "*" allows all origins. */
  readonly corsOrigins: readonly string[];
  /** Host names that requests without TLS may be addressed to. An empty list or "*" allows all. */
  readonly hostWhitelist: readonly string[];
}

export function withAccessControl(options: AccessOptions, handler: HttpHandler): HttpHandler {
  const origins = restriction(options.corsOrigins);
  const hosts = options.hostWhitelist.length > 0 ? restriction(options.hostWhitelist) : undefined;
  const anyOrigin = corsHeaders("*");
  return async (request) => {
    if (hosts !== undefined && !request.peer.isTls && !hosts.has(hostNameOf(request))) {
      const host = JSON.stringify(hostNameOf(request));
      const advice = "Add it to --host-whitelist, or use TLS. This prevents DNS rebinding attacks.";
      return plainResponse(421, `The Host header ${host} is not recognized. ${advice}\n`);
    }
    const origin = request.headers["origin"] ?? unstatedOrigin(request);
    const isAllowed = origins === undefined || origins.has(origin?.toLowerCase() ?? "");
    // Withholding the response is not enough: a browser sends a simple POST, or opens a WebSocket,
    // without asking the server first.
    if (origin !== undefined && !isAllowed && !isOwnOrigin(origin, request)) {
      const advice = "If you trust the pages of that origin with your keys, add it to --cors.";
      return plainResponse(403, `The origin ${JSON.stringify(origin)} is not allowed. ${advice}\n`);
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

/**
 * A page's GET to its own site has no Origin, and only the v2 API returns keys for a GET. Scripts
 * can neither remove Accept-Language, nor send Sec-Fetch-Mode to a DNS name without TLS. etcd's
 * client libraries send neither, and Node's fetch sends both.
 */
function unstatedOrigin({ path, headers, peer }: HttpRequest): string | undefined {
  if (peer.isTls || !path.startsWith("/v2/")) return undefined;
  const isBrowser = "accept-language" in headers && !("sec-fetch-mode" in headers);
  return isBrowser ? `http://${headers["host"]}` : undefined;
}

function hostNameOf({ headers }: HttpRequest): string {
  const host = (headers["host"] ?? "").toLowerCase();
  return /^\[(.*)\](?::\d*)?$/.exec(host)?.[1] ?? host.replace(/:\d*$/, "");
}

/**
 * Whether the origin is this server, which WebSocket libraries send by default. Without TLS, a DNS
 * name does not prove that, because any site can point its name here (DNS rebinding).
 */
function isOwnOrigin(origin: string, { headers, peer }: HttpRequest): boolean {
  const url = URL.parse(origin);
  if (url === null || url.host !== URL.parse(`${url.protocol}//${headers["host"]}`)?.host) {
    return false;
  }
  if (peer.isTls) return url.protocol === "https:" || url.port !== "";
  return /^(localhost|[\d.]+|\[.+\])$/.test(url.hostname);
}
