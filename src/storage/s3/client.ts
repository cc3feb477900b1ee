/**
 * Sends signed requests to one S3 bucket, and retries transient failures. If the service rejects a
 * request's region, time or credentials, the client corrects them and tries again.
 */
import { createHash } from "node:crypto";
import type { IncomingHttpHeaders } from "node:http";
import aws4 from "aws4";
import { type Clock, type Logger, sleep, yieldToLoop } from "#io";
import { holdingTimers } from "#host";
import type { Credentials } from "./credential-services.ts";
import type { CredentialCache } from "./credentials.ts";
import {
  explain,
  invalidResponse,
  isTransient,
  rejectsCredentials,
  sanitize,
  type ServiceError,
} from "./failure.ts";
import { bucketUrl, REGION, type Settings } from "./settings.ts";
import { type HttpResponse, readDocument, type Transport } from "./transport.ts";
import { afterAttempts, retryDelayMs, unlessAborted } from "./waiting.ts";
import { type Element, rootOf, textOf } from "./xml.ts";

/** Bytes hashed between yields, which takes under 1 ms. Up to four parts are hashed at a time. */
const HASH_SLICE_BYTES = 256 * 1024;
/**
 * The clock skew above which the signing time is corrected. Services reject a signature whose time
 * is off by 5 or 15 minutes.
 */
const SKEW_MS_MAX = 4 * 60_000;
/**
 * The most times that a rejected request is resent without a delay. This allows one correction each
 * of the region, the clock and the credentials.
 */
const CORRECTIONS_MAX = 3;

export interface Timing {
  /** A request fails if no byte moves for this long. */
  readonly stallMs: number;
  /** The longest delay before the first retry. It doubles with each attempt. */
  readonly backoffMs: number;
}

export interface ClientParts {
  readonly bucket: string;
  readonly settings: Settings;
  readonly transport: Transport;
  readonly credentials: CredentialCache;
  readonly clock: Clock;
  readonly timing: Timing;
  readonly log: Logger | undefined;
}

export interface S3Request {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  /** The object's key, or "" for a request to the bucket itself. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** The IAM action that the request needs, for the error when access is denied. */
  readonly permission: string;
  /**
   * Whether the request is part of a long transfer. Restarting a transfer is costly, so such a
   * request gets twice as many attempts.
   */
  readonly isLongTransfer?: boolean;
  /** Whether the service may take minutes to respond. If so, the stall timeout is extended. */
  readonly isSlow?: boolean;
  /** Called whenever the network has taken more of the body. */
  readonly onProgress?: (() => void) | undefined;
  readonly signal: AbortSignal;
}

export interface Reply {
  readonly headers: IncomingHttpHeaders;
  readonly root: Element | undefined;
}

/** What one attempt was signed with. */
interface Signing {
  readonly credentials: Credentials;
  readonly region: string;
  readonly clockOffsetMs: number;
}

export class S3Client {
  readonly #parts: ClientParts;
  #region: string;
  #clockOffsetMs = 0;

  constructor(parts: ClientParts) {
    this.#parts = parts;
    this.#region = parts.settings.region;
  }

  /** Headers for a request that creates an object. Part uploads must not include them. */
  get encryptionHeaders(): Readonly<Record<string, string>> {
    return this.#parts.settings.encryptionHeaders;
  }

  /**
   * Sends a request whose response is an XML document or empty, and returns the result of `parse`.
   * Transient failures are retried, including those that `parse` throws.
   */
  async call<T>(request: S3Request, parse: (reply: Reply) => T): Promise<T> {
    const bodyHeaders = await headersOfBody(request);
    for (let attempt = 1; ; attempt += 1) {
      try {
        const { response, root } = await this.#send(request, bodyHeaders, false);
        return parse({ headers: response.headers, root });
      } catch (error) {
        await this.backOff(request, error, attempt);
      }
    }
  }

  /** Makes one attempt to get an object. The caller reads the body, and retries with `backOff`. */
  async open(request: S3Request): Promise<HttpResponse> {
    return (await this.#send(request, {}, true)).response;
  }

  /** Waits before retrying a failed request, or throws if the request must not be retried. */
  async backOff(request: S3Request, error: unknown, attempt: number): Promise<void> {
    const { settings, timing, log } = this.#parts;
    const { method, key, signal } = request;
    signal.throwIfAborted();
    if (!isTransient(error)) throw error;
    const attemptsMax = settings.attemptsMax * (request.isLongTransfer === true ? 2 : 1);
    if (attempt >= attemptsMax) throw afterAttempts(error, attempt);
    log?.debug("retrying an S3 request", { method, key, attempt, error: error.message });
    const delayMs = retryDelayMs(error, attempt, timing.backoffMs, Math.random());
    // Use a timer that keeps the process alive, so that a command does not exit between attempts.
    await sleep(holdingTimers, delayMs, signal);
    signal.throwIfAborted();
  }

  async #send(
    request: S3Request,
    bodyHeaders: Readonly<Record<string, string>>,
    isStreamed: boolean,
  ): Promise<{ response: HttpResponse; root?: Element | undefined }> {
    const { bucket, settings, transport, clock, timing } = this.#parts;
    const { method, body, permission, onProgress, signal } = request;
    const stallMs = timing.stallMs * (request.isSlow === true ? 10 : 1);
    for (let corrections = 0; ; corrections += 1) {
      const credentials = await unlessAborted(this.#parts.credentials.get(), signal);
      const signing = { credentials, region: this.#region, clockOffsetMs: this.#clockOffsetMs };
      const url = bucketUrl(settings, bucket, signing.region);
      const { path, headers, signature } = sign(request, bodyHeaders, url, signing, clock);
      const sent = { method, url, path, headers, body, stallMs, onProgress, signal };
      const response = await transport.send(sent);
      const isSuccess = response.status >= 200 && response.status < 300;
      if (isSuccess && isStreamed) return { response };

      // The service sends the status of a slow request early, so a 200 response may hold an error.
      const root = rootOf(await readDocument(response));
      if (isSuccess && root?.name !== "Error") return { response, root };

      const { accessKeyId, secretAccessKey, sessionToken, source } = credentials;
      const secrets = [sessionToken, secretAccessKey, accessKeyId, signature];
      const error: ServiceError = {
        status: response.status,
        code: /^[\w.]{1,64}$/.exec(textOf(root, "Code"))?.[0] ?? "",
        message: sanitize(textOf(root, "Message"), secrets),
        retryAfter: response.headers["retry-after"],
      };
      const isCorrected =
        corrections < CORRECTIONS_MAX &&
        (this.#correctRegion(response, root, signing) ||
          this.#correctClock(response, signing) ||
          (rejectsCredentials(error) &&
            (await unlessAborted(this.#parts.credentials.replace(credentials), signal))));
      if (isCorrected) continue;
      const isListing = request.key === "";
      throw explain(error, { permission, isListing, credentialSource: source, origin: url.origin });
    }
  }

  /**
   * Switches to the region that a redirect or error response reports. Only the region is used:
   * requests never go to a host that a server supplies.
   */
  #correctRegion(response: HttpResponse, root: Element | undefined, signing: Signing): boolean {
    if (![301, 302, 307, 400].includes(response.status)) return false;
    const region = textOf(root, "Region") || String(response.headers["x-amz-bucket-region"] ?? "");
    if (!REGION.test(region) || region === signing.region) return false;
    if (region !== this.#region) this.#parts.log?.info("using the bucket's region", { region });
    this.#region = region;
    return true;
  }

  #correctClock({ status, headers }: HttpResponse, signing: Signing): boolean {
    const serverMs = Date.parse(headers.date ?? "");
    if (![400, 401, 403].includes(status) || Number.isNaN(serverMs)) return false;
    const offsetMs = serverMs - this.#parts.clock.wallMs();
    if (Math.abs(offsetMs - signing.clockOffsetMs) < SKEW_MS_MAX) return false;
    this.#clockOffsetMs = offsetMs;
    this.#parts.log?.warn(
      "this host's clock differs from the S3 service's; signing with the service's time",
      {
        "offset-seconds": Math.round(this.#clockOffsetMs / 1000),
      },
    );
    return true;
  }
}

/**
 * Computes the length and checksum headers of a request body. Object data gets a signed
 * Content-MD5, because Object Lock requires a checksum and only MD5 works with every service.
 * Adding SHA-256 would more than double the CPU time.
 */
async function headersOfBody(request: S3Request): Promise<Record<string, string>> {
  const { method, body = new Uint8Array(), signal } = request;
  if (method === "GET" || method === "DELETE") return {};
  const isData = method === "PUT";
  const hash = createHash(isData ? "md5" : "sha256");
  for (let at = 0; at < body.length; at += HASH_SLICE_BYTES) {
    if (at > 0) await yieldToLoop(holdingTimers);
    signal.throwIfAborted();
    hash.update(body.subarray(at, at + HASH_SLICE_BYTES));
  }
  // GCS requires the length even when it is 0.
  const length = { "content-length": String(body.length) };
  return isData
    ? {
        ...length,
        "content-md5": hash.digest("base64"),
        "x-amz-content-sha256": "UNSIGNED-PAYLOAD",
      }
    : { ...length, "x-amz-content-sha256": hash.digest("hex") };
}

function sign(
  request: S3Request,
  bodyHeaders: Readonly<Record<string, string>>,
  url: URL,
  { credentials, region, clockOffsetMs }: Signing,
  clock: Clock,
): { path: string; headers: Record<string, string>; signature: string | undefined } {
  const query = Object.entries(request.query ?? {})
    .map(([name, value]) => `${name}=${encode(value)}`)
    .join("&");
  const key = request.key.split("/").map(encode).join("/");
  const path = `${url.pathname}${key}${query && `?${query}`}`;
  const now = new Date(clock.wallMs() + clockOffsetMs);
  const date = now.toISOString().replaceAll(/[-:]|\.\d+/g, "");
  const signed = aws4.sign(
    {
      service: "s3",
      region,
      method: request.method,
      host: url.host,
      path,
      headers: { ...request.headers, ...bodyHeaders, "x-amz-date": date },
    },
    credentials,
  ).headers as Record<string, string>;
  // These headers are not signed, because proxies and GCS's front end rewrite them.
  const headers = { ...signed, "accept-encoding": "identity", "user-agent": "holdfast" };
  return { path, headers, signature: signed["Authorization"]?.split("Signature=")[1] };
}

/** Percent-encodes all but RFC 3986's unreserved characters, as the signature does. */
function encode(text: string): string {
  return encodeURIComponent(text).replaceAll(
    /[!'()*]/g,
    (character) => `%${character.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

/** Returns the reply's root element, or throws a transient Failure if its name is not `name`. */
export function documentOf({ root }: Reply, name: string): Element {
  if (root?.name === name) return root;
  throw invalidResponse(`expected the XML document ${name}`);
}
