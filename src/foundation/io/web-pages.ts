/**
 * Keeps web pages from using a port through their visitor's browser. The HTTP transports ask here
 * before they call a handler, so that no port or route can forget it.
 */

/** The origins of the pages that may use a port, besides its own. "*" allows all. */
export type PageOrigins = readonly string[];

interface RequestHead {
  readonly method: string;
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly peer: { readonly isTls: boolean };
}

/**
 * Returns the text to send with status 403, if the request comes from a page that is not allowed.
 * Withholding the response is not enough: a browser sends a simple POST, or opens a WebSocket,
 * without asking the server first. `allowed` is undefined for a port that --cors does not apply to.
 */
export function refusalOfPage(request: RequestHead, allowed?: PageOrigins): string | undefined {
  const origin = request.headers["origin"] ?? unstatedOrigin(request);
  if (origin === undefined || isOwnOrigin(origin, request)) return undefined;
  if (allowed !== undefined && allowsOrigin(allowed, origin)) return undefined;
  const advice =
    allowed === undefined
      ? "This port serves no web pages. To look at it in a browser, use its IP address."
      : "If you trust the pages of that origin with your keys, add it to --cors.";
  return `The origin ${JSON.stringify(origin)} is not allowed. ${advice}\n`;
}

export function allowsOrigin(allowed: PageOrigins, origin: string): boolean {
  return allowed.some((entry) => entry === "*" || entry.toLowerCase() === origin.toLowerCase());
}

/** The origin of a page's GET or HEAD, which are the only requests that can lack the header. */
function unstatedOrigin({ method, headers, peer }: RequestHead): string | undefined {
  if (method !== "GET" && method !== "HEAD") return undefined;
  // Another site that embeds a URL, for example as a script, learns its status. A link is harmless.
  const site = headers["sec-fetch-site"];
  if (site === "cross-site" || site === "same-site") {
    return headers["sec-fetch-dest"] === "document" ? undefined : "null";
  }
  // A page that reads from its own site. Scripts can neither remove Accept-Language, nor send
  // Sec-Fetch-Mode to a DNS name without TLS. etcd's client libraries and members send neither, and
  // Node's fetch sends both.
  const isBrowser = "accept-language" in headers && !("sec-fetch-mode" in headers);
  if (!isBrowser || peer.isTls) return undefined;
  // Without TLS, only localhost gets Sec-Fetch-Site, so an embedded URL is told from a link by
  // other headers. Only its User-Agent, which a page cannot set here, tells Deno's fetch apart.
  const isEmbedded =
    headers["user-agent"]?.startsWith("Mozilla/") === true &&
    !("upgrade-insecure-requests" in headers);
  if (!isEmbedded) return `http://${headers["host"]}`;
  return URL.parse(headers["referer"] ?? "")?.origin ?? "null";
}

/**
 * Whether the origin is this server, which WebSocket libraries send by default. Without TLS, a DNS
 * name does not prove that, because any site can point its name here (DNS rebinding).
 */
function isOwnOrigin(origin: string, { headers, peer }: RequestHead): boolean {
  const url = URL.parse(origin);
  if (url === null || url.host !== URL.parse(`${url.protocol}//${headers["host"]}`)?.host) {
    return false;
  }
  if (peer.isTls) return url.protocol === "https:" || url.port !== "";
  return /^(localhost|[\d.]+|\[.+\])$/.test(url.hostname);
}
