/**
 * Connects an Http2Connection to its socket, for servers and clients. Input is processed as it
 * arrives, output is flushed in batches, and backpressure is applied in both directions.
 */
import type { Http2Connection } from "#http2";
import type { Clock, Connection, ConnectionEvents, Timers } from "#io";
import type { Flushable, FlushQueue } from "./flush-queue.ts";
import { CLOSE_GRACE_MS, TURN_READ_BYTES, TURN_WRITE_BYTES } from "./limits.ts";

export interface ByteCounts {
  receivedBytes: number;
  sentBytes: number;
}

export interface DriverOptions {
  readonly connection: Connection;
  readonly clock: Clock;
  readonly flushQueue: FlushQueue;
  readonly counts: ByteCounts;
  /** Stop reading while this many bytes of output are unsent. Infinity disables the limit. */
  readonly pauseBytes: number;
  /**
   * Set only on a server, where a connection uses the timers to yield to other connections after it
   * has read or written a quota of bytes.
   */
  readonly timers?: Timers;
  /** Called once, when the socket has closed. */
  readonly onGone: () => void;
}

export class Driver implements ConnectionEvents, Flushable {
  /** If the socket ended the connection: its error's code, or "EOF" if the peer closed it. */
  lossCode: string | undefined;
  readonly #options: DriverOptions;
  readonly #connection: Connection;
  readonly #http2: Http2Connection<unknown>;
  #isQueued = false;
  #isReadPaused = false;
  #isGone = false;
  /** The bytes read and written since this connection last yielded to the event loop. */
  #readBytes = 0;
  #writtenBytes = 0;
  #isYielding = false;
  /** Deadline for the peer to read the last bytes of a closed connection. */
  #destroyMs = Number.POSITIVE_INFINITY;

  /** Installs this driver as the socket's event handler. The caller starts `http2` afterwards. */
  constructor(http2: Http2Connection<unknown>, options: DriverOptions) {
    this.#http2 = http2;
    this.#options = options;
    this.#connection = options.connection;
    this.#connection.events = this;
  }

  get nowMs(): number {
    return this.#options.clock.monotonicMs();
  }

  onData(chunk: Buffer): void {
    this.#options.counts.receivedBytes += chunk.length;
    this.#http2.receive(chunk, this.#options.clock.monotonicMs());
    this.#readBytes += chunk.length;
    if (this.#readBytes >= TURN_READ_BYTES && this.#yield()) this.#connection.pause();
  }

  /**
   * Lets other connections run, by scheduling this connection to resume with fresh byte quotas in
   * the next event-loop iteration. Returns false if the connection has no quotas or is closed.
   */
  #yield(): boolean {
    const { timers } = this.#options;
    if (timers === undefined || this.#isGone) return false;
    if (!this.#isYielding) timers.soon(this.#resumeAfterYield);
    this.#isYielding = true;
    return true;
  }

  readonly #resumeAfterYield = (): void => {
    const mustResume = this.#readBytes >= TURN_READ_BYTES && !this.#isReadPaused;
    this.#isYielding = false;
    this.#readBytes = 0;
    this.#writtenBytes = 0;
    if (this.#isGone) return;
    if (mustResume) this.#connection.resume();
    if (this.#http2.output.pendingBytes > 0) this.requestFlush();
  };

  onDrain(): void {
    if (this.#isReadPaused) {
      this.#isReadPaused = false;
      this.#connection.resume();
    }
    this.#http2.setOutputBlocked(false);
    this.requestFlush();
  }

  onClose(error?: NodeJS.ErrnoException): void {
    if (this.#isGone) return;
    this.#isGone = true;
    const isByPeer = error === undefined || error.code === "ECONNRESET" || error.code === "EPIPE";
    if (!this.#http2.isClosed) this.lossCode = isByPeer ? "EOF" : error.code;
    const detail = error === undefined ? "" : `: ${error.code ?? error.message}`;
    this.#http2.connectionLost(`connection lost${detail}`);
    this.#options.onGone();
  }

  /** Schedules `flush` after the current callback. Called on new output and on close. */
  requestFlush(): void {
    if (this.#isQueued || this.#isGone) return;
    this.#isQueued = true;
    this.#options.flushQueue.add(this);
  }

  /**
   * Holds back all output until the returned function is called. Call `holdOutput` before the
   * connection has produced any output.
   */
  holdOutput(): () => void {
    this.#isQueued = true;
    return () => this.flush();
  }

  flush(): void {
    this.#isQueued = false;
    if (this.#isGone) return;
    if (this.#writtenBytes >= TURN_WRITE_BYTES && !this.#http2.isClosed && this.#yield()) return;
    const connection = this.#connection;
    let isOpen = true;
    this.#recycleOutput();
    for (const chunk of this.#http2.takeOutput()) {
      this.#options.counts.sentBytes += chunk.length;
      this.#writtenBytes += chunk.length;
      isOpen = connection.write(chunk);
    }
    this.#recycleOutput();
    if (this.#http2.isClosed) {
      // End the socket only if no output is pending. `takeOutput` may have ended the last stream
      // and queued more frames, which need another flush.
      if (this.#http2.output.pendingBytes === 0) this.#end();
    } else if (!isOpen && connection.bufferedBytes > 0) {
      this.#http2.setOutputBlocked(true);
      if (!this.#isReadPaused && connection.bufferedBytes > this.#options.pauseBytes) {
        this.#isReadPaused = true;
        connection.pause();
      }
    }
  }

  /**
   * Releases the output buffers for reuse if the socket has finished writing them. A plain socket
   * usually finishes at once, and a TLS socket by the time of the next flush.
   */
  #recycleOutput(): void {
    const connection = this.#connection;
    if (connection.releasesWrittenBytes === true && connection.bufferedBytes === 0) {
      this.#http2.output.recycle();
    }
  }

  #end(): void {
    if (this.#destroyMs !== Number.POSITIVE_INFINITY) return;
    this.#destroyMs = this.nowMs + CLOSE_GRACE_MS;
    this.#connection.end();
  }

  /** Closes the socket at once, without flushing. */
  destroy(): void {
    if (!this.#isGone) this.#connection.destroy();
  }

  tick(nowMs: number): void {
    if (nowMs >= this.#destroyMs) this.destroy();
  }
}
