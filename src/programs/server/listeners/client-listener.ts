/**
 * Handles the client URLs from the moment they are bound. They are bound early, so that a port
 * conflict is reported before the member opens its data. Connections are held until the member
 * serves. Health endpoints respond as soon as the member exists, even without a leader.
 */
import type { Connection, HttpHandler, HttpRequest, HttpResponse } from "#io";

/**
 * The most connections that are held open while the member starts. Further ones are closed, and
 * their clients retry.
 */
const HELD_MAX = 10_000;
/** A held connection is paused once it has sent this much. */
const HELD_BYTES_MAX = 64 * 1024;

/**
 * HTTP paths served before the member is ready, with their subpaths (/livez/serializable_read).
 * Other paths must wait: tools take any response from /version to mean that the member is ready.
 */
const EARLY_PAGES: ReadonlySet<string> = new Set(["health", "livez", "readyz", "metrics", "fleet"]);

interface Held {
  readonly connection: Connection;
  readonly chunks: Buffer[];
  bytes: number;
}

export class ClientListener {
  #held: Held[] = [];
  #serve: ((connection: Connection) => void) | undefined;
  readonly #handler = Promise.withResolvers<HttpHandler>();
  /** Set once no request needs to wait. */
  #openHandler: HttpHandler | undefined;
  readonly #opened = Promise.withResolvers<void>();

  /** Accepts the HTTP/2 connections from `listen`. */
  readonly onConnection = (connection: Connection): void => {
    if (this.#serve !== undefined) return this.#serve(connection);
    if (this.#held.length >= HELD_MAX) return connection.destroy();
    const held: Held = { connection, chunks: [], bytes: 0 };
    this.#held.push(held);
    connection.events = {
      onData: (chunk) => {
        held.chunks.push(chunk);
        held.bytes += chunk.length;
        // Keep reading up to the limit, since a disconnect is only seen after all data is read.
        if (held.bytes > HELD_BYTES_MAX) connection.pause();
      },
      onDrain: () => undefined,
      onClose: () => {
        this.#held = this.#held.filter((other) => other !== held);
      },
    };
  };

  /** The listeners' handler for plain HTTP requests, which wait until the member exists. */
  readonly http: HttpHandler = (request) => this.#openHandler?.(request) ?? this.#wait(request);

  async #wait(request: HttpRequest): Promise<HttpResponse> {
    const handler = await this.#handler.promise;
    const [, page = ""] = request.path.split("/", 2);
    if (!EARLY_PAGES.has(page)) await this.#opened.promise;
    if (this.#serve !== undefined) this.#openHandler = handler;
    return handler(request);
  }

  /** Starts to serve the paths that need no leader, such as /health and /metrics. */
  answer(handler: HttpHandler): void {
    this.#handler.resolve(handler);
  }

  /** Starts to serve everything, including the held connections. */
  open(serve: (connection: Connection) => void): void {
    this.#serve = serve;
    this.#opened.resolve();
    const held = this.#held;
    this.#held = [];
    for (const { connection, chunks } of held) {
      serve(connection);
      for (const chunk of chunks) connection.events.onData(chunk);
      connection.resume();
    }
  }
}
