/**
 * Sends one HTTP/1.1 request, a GET by default, with a time limit. Errors are worded as in Go, so
 * that they match the output of etcd's tools.
 */
import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import type { TlsOptions } from "#client";

/** The default response limit. A member's status pages are far smaller. */
const BODY_BYTES_MAX = 16 * 1024 * 1024;
/** The longest timer delay, about 24 days. Node treats a longer delay as 1 ms. */
const DELAY_MS_MAX = 2 ** 31 - 1;

export interface HttpGetOptions {
  readonly tls: TlsOptions | undefined;
  /** The time limit for the whole request, up to the response's last byte; may be Infinity. */
  readonly timeoutMs: number;
  readonly method?: string;
  /** The path and query to request, overriding those in the URL. */
  readonly path?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  /** The protocols to offer in the TLS handshake. The request uses HTTP/1.1 regardless. */
  readonly ALPNProtocols?: readonly string[];
  readonly bodyBytesMax?: number;
  readonly signal?: AbortSignal;
  /** Called before the body is read. */
  readonly onHeaders?: (headers: IncomingHttpHeaders) => void;
}

export interface HttpPage {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** A failed request, such as `dial tcp 127.0.0.1:2379: connect: connection refused`. */
export class HttpGetError extends Error {
  /** The system error code, such as ECONNREFUSED; ETIMEDOUT if `timeoutMs` expired. */
  readonly code: string;
  /** Whether the server had accepted the connection, which a host that is down does not. */
  readonly isConnected: boolean;

  constructor(message: string, code: string, isConnected = false) {
    super(message);
    this.name = "HttpGetError";
    this.code = code;
    this.isConnected = isConnected;
  }
}

/** Resolves with any answer, whatever its status. Rejects with HttpGetError. */
export async function httpGet(url: string, given: HttpGetOptions): Promise<HttpPage> {
  const { tls } = given;
  if (tls?.credentials === undefined) return await send(url, given);
  return await send(url, { ...given, tls: { ...tls, ...(await tls.credentials()) } });
}

function send(url: string, given: HttpGetOptions): Promise<HttpPage> {
  const { tls, timeoutMs, onHeaders, bodyBytesMax = BODY_BYTES_MAX, body: sent, ...http } = given;
  let target: Target;
  try {
    target = targetOf(url);
  } catch {
    return Promise.reject(new HttpGetError(`parse "${url}": not a URL`, "ERR_INVALID_URL"));
  }
  const { page, socketPath } = target;
  const isTls = page.protocol === "https:";
  return new Promise((resolve, reject) => {
    const options = { ...http, agent: false, socketPath, ...(isTls && tlsOptions(tls)) };
    // Importing node:http would also load Node's fetch implementation (docs/internals/runtime.md).
    const { request } = process.getBuiltinModule(isTls ? "node:https" : "node:http");
    const call = request(page, options);
    const fail = (error: Error & { code?: string }): void => {
      clearTimeout(limit);
      const isConnected = call.socket?.pending === false;
      call.destroy();
      reject(new HttpGetError(goText(target, error), error.code ?? "", isConnected));
    };
    const limit = Number.isFinite(timeoutMs)
      ? setTimeout(() => fail(new TimedOut()), Math.min(timeoutMs, DELAY_MS_MAX))
      : undefined;
    call.on("error", fail);
    call.on("response", (response) => {
      onHeaders?.(response.headers);
      readBody(response, bodyBytesMax).then((body) => {
        clearTimeout(limit);
        resolve({ status: response.statusCode ?? 0, headers: response.headers, body });
      }, fail);
    });
    call.end(sent);
  });
}

interface Target {
  readonly page: URL;
  /** The path of a Unix socket; undefined for a TCP connection. */
  readonly socketPath: string | undefined;
}

/**
 * Parses a URL into a request target. In a `unix://` URL, the last segment is the HTTP path (the
 * last two for pages below /health), and the rest is the socket path.
 */
function targetOf(url: string): Target {
  const [, tls, socketPath, page] =
    /^unix(s?):\/\/(.+?)(\/health\/(?:details|(?:load|cluster)\?[^/]*)|\/[^/]*)$/.exec(url) ?? [];
  if (socketPath === undefined) return { page: new URL(url), socketPath };
  return { page: new URL(`http${tls}://localhost${page}`), socketPath };
}

class TimedOut extends Error {
  readonly code = "ETIMEDOUT";

  constructor() {
    super("context deadline exceeded (Client.Timeout exceeded while awaiting headers)");
  }
}

function tlsOptions(tls: TlsOptions | undefined): object {
  const { ca, cert, key, insecureSkipVerify } = tls ?? {};
  return { ca, cert, key, rejectUnauthorized: insecureSkipVerify !== true };
}

async function readBody(response: IncomingMessage, bytesMax: number): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response) {
    bytes += (chunk as Buffer).length;
    if (bytes > bytesMax) throw new Error(`the response is larger than ${bytesMax} bytes`);
    chunks.push(chunk as Buffer);
  }
  return Buffer.concat(chunks).toString("utf8");
}

const CALLS: Readonly<Record<string, string>> = {
  ECONNREFUSED: "connect: connection refused",
  EHOSTUNREACH: "connect: no route to host",
  ENETUNREACH: "connect: network is unreachable",
  ENOENT: "connect: no such file or directory",
};

function goText(
  { page: { hostname, port, protocol }, socketPath }: Target,
  error: Error & { code?: string; reason?: string },
): string {
  const code = error.code ?? "";
  if (socketPath !== undefined && code in CALLS) return `dial unix ${socketPath}: ${CALLS[code]}`;
  const address = `${hostname}:${port || (protocol === "https:" ? 443 : 80)}`;
  // Prefer `reason`: OpenSSL's full message includes its own source locations.
  return goDialText(address, code) ?? error.reason ?? error.message;
}

/** Go's message for a connection error; undefined for other codes. */
export function goDialText(address: string, code: string): string | undefined {
  const call = CALLS[code];
  if (call !== undefined) return `dial tcp ${address}: ${call}`;
  if (code === "ENOTFOUND" || code === "EAI_AGAIN") {
    return `dial tcp: lookup ${address.replace(/:\d+$/, "")}: no such host`;
  }
  return code === "ECONNRESET" ? "EOF" : undefined;
}
