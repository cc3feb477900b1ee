/** Requests to /v2/keys, tried on each endpoint in turn. */
import type { Flags } from "#cli";
import type { Context } from "../context.ts";
import { goDialText, HttpGetError, type HttpGetOptions, httpGet } from "#cli/http-get";
import { AllFailed, openV2, tellAllFailed, type V2Session } from "./session.ts";

/** The exit code when the server refused the request, or no endpoint responded. */
const EXIT_SERVER_ERROR = 4;
/** The response size limit. It is high, because a recursive listing can be large. */
const BODY_BYTES_MAX = 500 * 1024 * 1024;

export interface KeyNode {
  readonly key?: string;
  readonly dir?: boolean;
  readonly value?: string;
  readonly nodes?: readonly KeyNode[];
  readonly createdIndex?: number;
  readonly modifiedIndex?: number;
  readonly expiration?: string;
  readonly ttl?: number;
}

export interface KeyResponse {
  readonly action: string;
  readonly node: KeyNode;
  readonly prevNode?: KeyNode;
  /** The X-Etcd-Index header. */
  readonly index: number;
}

/** Parameters that are undefined are left out. */
export type Parameters = Readonly<Record<string, string | number | boolean | Buffer | undefined>>;

class KeyError extends Error {
  constructor(body: { errorCode: number; message: string; cause?: string; index: number }) {
    const { errorCode, message, cause = "", index } = body;
    super(`${errorCode}: ${message} (${cause}) [${index}]`);
  }
}

/** Runs a key command, and reports its errors as etcdctl does. */
export async function withKeys(
  context: Context,
  flags: Flags,
  run: (keys: KeysClient) => Promise<void>,
): Promise<void> {
  const session = await openV2(context, flags);
  try {
    await run(new KeysClient(session));
  } catch (error) {
    if (!(error instanceof KeyError || error instanceof AllFailed)) throw error;
    throw tellAllFailed(context, error, EXIT_SERVER_ERROR);
  } finally {
    session.client.close();
  }
}

export class KeysClient {
  readonly #session: V2Session;

  constructor(session: V2Session) {
    this.#session = session;
  }

  async request(method: string, key: string, parameters: Parameters): Promise<KeyResponse> {
    const timeoutMs = this.#session.totalTimeoutMs;
    const response = await this.#send(key, () => parameters, { method, timeoutMs });
    if (response === undefined) throw new AllFailed(["the response is empty"]);
    return response;
  }

  /** Yields the events from `waitIndex` on (0 = from now). None is missed if a member goes down. */
  async *watch(
    key: string,
    options: { recursive: boolean; waitIndex: number; signal: AbortSignal },
  ): AsyncGenerator<KeyResponse> {
    const { recursive, signal } = options;
    let { waitIndex } = options;
    const onHeaders: HttpGetOptions["onHeaders"] = (headers) => {
      if (waitIndex === 0) waitIndex = Number(headers["x-etcd-index"] ?? -1) + 1;
    };
    const http = { method: "GET", timeoutMs: Number.POSITIVE_INFINITY, signal, onHeaders };
    while (!signal.aborted) {
      const event = await this.#send(key, () => ({ wait: true, recursive, waitIndex }), http);
      if (event === undefined) continue;
      waitIndex = (event.node.modifiedIndex ?? 0) + 1;
      yield event;
    }
  }

  /**
   * Tries each endpoint in turn. Returns undefined if `signal` is aborted, or if the response is
   * empty, which is how a server ends a watch without an event.
   */
  async #send(
    key: string,
    parameters: () => Parameters,
    options: Omit<HttpGetOptions, "tls"> & { method: string },
  ): Promise<KeyResponse | undefined> {
    const { endpoints, debug } = this.#session;
    const reasons: string[] = [];
    for (const endpoint of endpoints) {
      const http = this.#httpOptions(key, parameters(), options);
      debug(`cURL Command: curl -X ${options.method} ${endpoint}${http.path}`);
      try {
        const { status, headers, body } = await httpGet(`${endpoint}/v2`, http);
        if (headers["content-type"] !== "application/json") {
          reasons.push(
            `${endpoint} does not serve the v2 API (HTTP ${status}); it needs --enable-v2`,
          );
        } else if (status < 300) {
          const index = Number(headers["x-etcd-index"]);
          return body === "" ? undefined : { ...(JSON.parse(body) as KeyResponse), index };
        } else {
          const error = new KeyError(JSON.parse(body) as ConstructorParameters<typeof KeyError>[0]);
          if (status < 500 || options.method !== "GET") throw error;
          reasons.push(error.message);
        }
      } catch (error) {
        if (!(error instanceof HttpGetError)) throw error;
        if (options.signal?.aborted === true) return undefined;
        reasons.push(error.message);
        // Retry a write on the next endpoint only if it certainly did not reach this one.
        const isUnsent = error.code !== "ECONNRESET" && goDialText("", error.code) !== undefined;
        if (options.method !== "GET" && !isUnsent) break;
      }
    }
    throw new AllFailed(reasons);
  }

  #httpOptions(
    key: string,
    parameters: Parameters,
    options: Omit<HttpGetOptions, "tls">,
  ): HttpGetOptions {
    const { tls, user } = this.#session;
    const form = Object.entries(parameters)
      .flatMap(([name, value]) => (value === undefined ? [] : [`${name}=${escaped(value)}`]))
      .join("&");
    const path = `/v2/keys/${key.split("/").filter(Boolean).map(escaped).join("/")}`;
    const headers: Record<string, string> = { "content-type": "application/x-www-form-urlencoded" };
    if (user !== undefined) {
      const credentials = Buffer.from(`${user.name}:${user.password}`).toString("base64");
      headers["authorization"] = `Basic ${credentials}`;
    }
    const hasBody = options.method === "PUT" || options.method === "POST";
    const target = hasBody ? { path, body: form } : { path: `${path}?${form}` };
    return { ...options, ...target, tls, headers, bodyBytesMax: BODY_BYTES_MAX };
  }
}

function escaped(value: string | number | boolean | Buffer): string {
  const bytes = Buffer.isBuffer(value) ? value : Buffer.from(String(value));
  const hex = (letter: string): string => letter.charCodeAt(0).toString(16).padStart(2, "0");
  return bytes.toString("latin1").replace(/[^\w.~-]/g, (letter) => `%${hex(letter)}`);
}
