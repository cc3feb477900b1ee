/**
 * Forwards health requests from a host without a member to a member's peer port. Such a host has no
 * cluster report, no user database and no revocations from other hosts. The member checks the
 * client's certificates and credentials as it would on its own client port.
 */
import { CLUSTER_REPORT_PATH } from "#assessment";
import { errorText, parseJsonObject } from "#base";
import {
  type HttpClient,
  type HttpHandler,
  type HttpRequest,
  type HttpResponse,
  type HttpStreamHandler,
  type HttpStreamRequest,
  type PeerInfo,
  plainResponse,
  readAll,
} from "#io";
import { array, boolean, type Infer, object, parseAs, string } from "#schema";

/**
 * The header that describes the original client, as base64 of JSON. Requiring this header also
 * blocks cross-origin browser requests.
 */
const CLIENT_HEADER = "x-holdfast-client";
export type RelayedClient = Infer<typeof CLIENT>;
const CLIENT = object({
  address: string,
  isTls: boolean,
  name: string.optional(),
  /** The client's certificate chain in base64, leaf first. */
  chain: array(string),
  /**
   * Whether the client wants the cluster report. If false, the host only asks whether the client is
   * admitted. The field's name must not change, because other releases read it.
   */
  wantsPicture: boolean,
});
const REFUSED = 403;
const BODY_BYTES_MAX = 16 * 1024 * 1024;
const CONNECT_MS = 1_000;
/** The timeout for a forwarded report request. It is longer than the member waits for its peers. */
const ANSWER_MS = 15_000;
const ADMISSION_MS = 1_000;
/** The limit on concurrently forwarded requests. Further requests get status 503. */
const RELAYS_MAX = 8;

/** Serves forwarded requests on a member's peer port, using the client port's handler `page`. */
export function relayedRoutes(
  page: HttpHandler,
  refusalOf: (client: RelayedClient) => string | undefined,
  next: HttpStreamHandler,
): HttpStreamHandler {
  const responseTo = async (request: HttpStreamRequest): Promise<HttpResponse> => {
    const { method, path, query, headers } = request;
    const client = parseAs(CLIENT, Buffer.from(headers[CLIENT_HEADER] ?? "", "base64").toString());
    if (client === undefined || method !== "GET") {
      return plainResponse(400, "400 this path is for agents; use the client URL\n");
    }
    const refusal = refusalOf(client);
    if (refusal !== undefined)
      return plainResponse(REFUSED, `a member refuses this client: ${refusal}\n`);
    if (!client.wantsPicture) return plainResponse(200, "admitted\n");
    const { authorization } = headers;
    return await page({
      ...{ method, path, query, target: path, body: Buffer.alloc(0), isWebSocket: false },
      headers: authorization === undefined ? {} : { authorization },
      peer: believed(client, request.peer),
      onGone: () => undefined,
    });
  };
  const answer: HttpStreamHandler = async (request, response) => {
    const { status, headers, body } = await responseTo(request).catch((error: unknown) =>
      plainResponse(500, `${errorText(error)}\n`),
    );
    response.send(status, headers, body);
  };
  return (request, response) =>
    (request.path === CLUSTER_REPORT_PATH ? answer : next)(request, response);
}

/**
 * Returns the identity to use for a forwarded request: the original client's if the forwarding host
 * has a peer certificate, and otherwise the identity of the forwarding host itself.
 */
function believed({ address, isTls, name }: RelayedClient, caller: PeerInfo): PeerInfo {
  if (caller.certificateCommonName === undefined) return caller;
  return { address, isTls, ...(name !== undefined && { certificateCommonName: name }) };
}

type ChainOf = (peer: PeerInfo) => readonly string[];

/** Forwards requests from the client port of a host that has no member. */
export class Relay {
  readonly #http: HttpClient;
  readonly #memberUrls: () => readonly string[];
  readonly #chainOf: ChainOf;
  readonly #verifiesPeers: boolean;
  #relays = 0;

  /**
   * `memberUrls` returns the peer URLs of the members to forward to, in the order to try them.
   * `verifiesPeers` is false if `http` accepts any certificate, as with --peer-auto-tls.
   */
  constructor(
    http: HttpClient,
    memberUrls: () => readonly string[],
    chainOf: ChainOf,
    verifiesPeers: boolean,
  ) {
    this.#verifiesPeers = verifiesPeers;
    this.#http = http;
    this.#memberUrls = memberUrls;
    this.#chainOf = chainOf;
  }

  withClusterReport(next: HttpHandler): HttpHandler {
    return async (request) => {
      if (request.path !== CLUSTER_REPORT_PATH || request.method !== "GET") return next(request);
      if (this.#relays >= RELAYS_MAX) return plainResponse(503, "too many health checks at once\n");
      this.#relays += 1;
      return this.#firstClusterReport(request).finally(() => (this.#relays -= 1));
    };
  }

  /** Denies access to /fleet/ if a member rejects the client's certificate. */
  unlessRefused(next: HttpHandler): HttpHandler {
    return async (request) => {
      const isChecked =
        request.path.startsWith("/fleet/") && this.#chainOf(request.peer).length > 0;
      const [url] = isChecked ? this.#memberUrls() : [];
      if (url === undefined) return next(request);
      // Allow the request if the member cannot be reached, because /fleet/ must work while all
      // members are down. The client is then checked only against this host's TLS files.
      const answer = await this.#ask(url, request, false).catch(() => undefined);
      return answer?.status === REFUSED ? plainResponse(REFUSED, answer.text) : next(request);
    };
  }

  async #firstClusterReport(request: HttpRequest): Promise<HttpResponse> {
    let failure = "it knows of none";
    for (const url of this.#memberUrls()) {
      try {
        return await this.#clusterReport(url, request);
      } catch (error) {
        failure = `${url}: ${errorText(error)}`;
      }
    }
    return plainResponse(503, `this host cannot ask a member: ${failure}\n`);
  }

  async #clusterReport(url: string, request: HttpRequest): Promise<HttpResponse> {
    const { status, text } = await this.#ask(url, request, true);
    if (status === 401 || status === REFUSED) return plainResponse(status, text);
    const page = status === 200 ? parseJsonObject(text) : undefined;
    if (page === undefined) {
      throw new Error(`status ${status}`);
    }
    const headers = { "content-type": "application/json" };
    return { status, headers, body: JSON.stringify({ ...page, isRelayed: true }) };
  }

  async #ask(
    url: string,
    { peer, headers, query }: HttpRequest,
    wantsPicture: boolean,
  ): Promise<{ status: number; text: string }> {
    const { address, isTls, certificateCommonName: name } = peer;
    const authorization = wantsPicture ? headers["authorization"] : undefined;
    if (authorization !== undefined && isTls && url.startsWith("http:")) {
      throw new Error("credentials that came over TLS are not sent to a peer port without TLS");
    }
    if (authorization !== undefined && isTls && !this.#verifiesPeers) {
      throw new Error("credentials that came over TLS are not sent to an unverified peer");
    }
    const client = { address, isTls, name, chain: this.#chainOf(peer), wantsPicture };
    const answerTimeoutMs = wantsPicture ? ANSWER_MS : ADMISSION_MS;
    const { status, body } = await this.#http.request({
      method: "GET",
      url,
      target: wantsPicture ? `${CLUSTER_REPORT_PATH}?${query.toString()}` : CLUSTER_REPORT_PATH,
      headers: {
        [CLIENT_HEADER]: Buffer.from(JSON.stringify(client)).toString("base64"),
        ...(authorization !== undefined && { authorization }),
      },
      connectTimeoutMs: CONNECT_MS,
      answerTimeoutMs,
    });
    return { status, text: (await readAll(body, BODY_BYTES_MAX, answerTimeoutMs)).toString() };
  }
}
