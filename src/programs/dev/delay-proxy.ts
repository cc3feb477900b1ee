/**
 * A TCP proxy on loopback that behaves like a wide-area link: it delays data, and can be cut.
 *
 * It neither limits bandwidth nor models TCP's congestion control. If nothing listens at the
 * target, the client sees a closed connection instead of a refused one.
 */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

const HOST = "127.0.0.1";
/** While a link is cut, a sender is paused after this many bytes, as by a full socket buffer. */
const HELD_BYTES_MAX = 1024 * 1024;

/** A simulated network link. Any number of proxies and connections can share one. */
export class NetworkPath {
  /**
   * The simulated round-trip time. Data is delayed by half of it in each direction. A new value
   * applies only to data that is sent afterwards.
   */
  roundTripMs: number;
  /** The maximum random delay added to a round trip. It never reorders data. */
  jitterMs: number;
  #isCut = false;
  readonly #onHeal = new Set<() => void>();

  constructor(roundTripMs: number, jitterMs = 0) {
    this.roundTripMs = roundTripMs;
    this.jitterMs = jitterMs;
  }

  get isCut(): boolean {
    return this.#isCut;
  }

  /** Silently stops all delivery, including that of connection closes and resets. */
  cut(): void {
    this.#isCut = true;
  }

  /**
   * Restores the link, and delivers the data held while it was cut, as TCP retransmission would.
   */
  heal(): void {
    this.#isCut = false;
    const waiting = [...this.#onHeal];
    this.#onHeal.clear();
    for (const resume of waiting) resume();
  }

  /** Calls `resume` once, at the next `heal`. */
  whenHealed(resume: () => void): void {
    this.#onHeal.add(resume);
  }
}

export interface DelayProxyOptions {
  /** The port to listen on. Default: one that the OS picks. */
  readonly port?: number;
  readonly targetPort: number;
  readonly path: NetworkPath;
  /**
   * Chooses the simulated link for a connection from the data that the client sends. It is called
   * with each chunk until it returns a link.
   */
  readonly route?: (chunk: Buffer) => NetworkPath | undefined;
}

export interface DelayProxy {
  readonly port: number;
  /** Stops listening and drops all connections. */
  close(): Promise<void>;
}

/** Starts a proxy that forwards to `targetPort`. Rejects if its listening port is in use. */
export async function startDelayProxy(options: DelayProxyOptions): Promise<DelayProxy> {
  const relays = new Set<Relay>();
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
    const relay = new Relay(client, options, () => relays.delete(relay));
    relays.add(relay);
  });
  await once(server.listen(options.port ?? 0, HOST), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    close: async () => {
      for (const relay of relays) relay.destroy();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

/** One proxied connection: the socket from the client and the socket to the target. */
class Relay {
  path: NetworkPath;
  readonly #directions: readonly Direction[];
  readonly #onEnd: () => void;

  constructor(client: Socket, { targetPort, path, route }: DelayProxyOptions, onEnd: () => void) {
    this.path = path;
    this.#onEnd = onEnd;
    const target = connect({ host: HOST, port: targetPort, allowHalfOpen: true, noDelay: true });
    const findPath = (chunk: Buffer): void => {
      const found = route?.(chunk);
      if (found === undefined) return;
      this.path = found;
      client.off("data", findPath);
    };
    if (route !== undefined) client.on("data", findPath);
    // If a client disconnects before any data has crossed a cut link, discard its data: on a real
    // network, its TCP handshake would never have completed.
    const giveUp = (): void => {
      if (this.path.isCut && target.bytesWritten === 0) this.destroy();
    };
    client.on("end", giveUp).on("error", giveUp);
    const onDone = (): void => {
      if (this.#directions.every(({ isDone }) => isDone)) onEnd();
    };
    this.#directions = [
      new Direction(client, target, this, onDone),
      new Direction(target, client, this, onDone),
    ];
  }

  destroy(): void {
    for (const direction of this.#directions) direction.destroy();
    this.#onEnd();
  }
}

/** An item to deliver: data, or the news that the sender's socket sent FIN, failed or closed. */
type Segment = Buffer | "end" | "reset" | "close";

/** Copies one direction of a connection, each segment after its delay. */
class Direction {
  /** Whether the sender's socket has closed and all of its data has been delivered. */
  isDone = false;
  readonly #from: Socket;
  readonly #to: Socket;
  readonly #relay: Pick<Relay, "path">;
  readonly #onDone: () => void;
  readonly #queue: { readonly dueMs: number; readonly segment: Segment }[] = [];
  #queuedBytes = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(from: Socket, to: Socket, relay: Pick<Relay, "path">, onDone: () => void) {
    this.#from = from;
    this.#to = to;
    this.#relay = relay;
    this.#onDone = onDone;
    from.on("data", (chunk: Buffer) => this.#send(chunk));
    from.on("end", () => this.#send("end"));
    from.on("error", () => this.#send("reset"));
    from.on("close", () => this.#send("close"));
    to.on("drain", this.#deliver);
  }

  destroy(): void {
    this.isDone = true;
    clearTimeout(this.#timer);
    this.#queue.length = 0;
    this.#from.destroy();
  }

  #send(segment: Segment): void {
    if (this.isDone) return;
    const { roundTripMs, jitterMs } = this.#relay.path;
    const dueMs = performance.now() + (roundTripMs + Math.random() * jitterMs) / 2;
    this.#queue.push({ dueMs, segment });
    if (typeof segment !== "string") this.#queuedBytes += segment.length;
    if (this.#timer === undefined) this.#deliver();
  }

  /** Delivers the segments that are due, strictly in queue order, so jitter cannot reorder data. */
  readonly #deliver = (): void => {
    const { path } = this.#relay;
    clearTimeout(this.#timer);
    this.#timer = undefined;
    if (path.isCut) path.whenHealed(this.#deliver);
    for (let next = this.#queue[0]; next !== undefined && !path.isCut; next = this.#queue[0]) {
      const leftMs = next.dueMs - performance.now();
      if (leftMs > 0) {
        this.#timer = setTimeout(this.#deliver, leftMs);
        break;
      }
      this.#queue.shift();
      this.#pass(next.segment);
    }
    const isFull = path.isCut && this.#queuedBytes > HELD_BYTES_MAX;
    if (isFull || this.#to.writableNeedDrain) this.#from.pause();
    else this.#from.resume();
  };

  #pass(segment: Segment): void {
    if (segment === "end") this.#to.end();
    else if (segment === "reset") this.#to.destroy();
    else if (segment === "close") {
      this.isDone = true;
      this.#onDone();
    } else {
      this.#queuedBytes -= segment.length;
      if (this.#to.writable) this.#to.write(segment);
    }
  }
}
