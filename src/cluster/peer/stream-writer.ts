/**
 * The sending end of a stream: the peer dials and this member writes (PE-30).
 *
 * Messages are encoded into one buffer as they are sent, and flushed in one write per batch. While
 * the connection is blocked they wait in a queue that is bounded in messages and bytes, so a slow
 * peer uses bounded memory and does not delay other peers.
 *
 * Ownership: the data of a large entry is not copied. All peers send it from the log's own buffer,
 * which must never change.
 */
import { assert, Attachments, ByteWriter, type Counter } from "#base";
import type { HttpStreamResponse } from "#io";
import type { Message } from "#wire";
import { type FrameEncoder, frameEncoder, type StreamKind } from "./frame-encoder.ts";
import {
  FLUSH_BYTES,
  RETRANSMISSIONS_MAX,
  STREAM_QUEUE_BYTES_MAX,
  STREAM_QUEUE_MESSAGES_MAX,
  YIELD_BYTES,
  WRITE_BYTES_MAX,
  WRITE_TIMEOUT_MS,
} from "./limits.ts";

export interface StreamWriterOptions {
  readonly kind: StreamKind;
  readonly response: HttpStreamResponse;
  readonly sentBytes: Counter;
  readonly writeTimeoutMs?: number;
  /** Requests a call of `flush` after the current callback. */
  readonly schedule: (writer: StreamWriter) => void;
  /** Runs a function in the next event-loop iteration. */
  readonly soon: (run: () => void) => void;
  /** Called once when the stream fails, unless `close` was called first. */
  readonly onGone: (writer: StreamWriter, reason: string) => void;
}

interface Batch {
  readonly bytes: Buffer;
  readonly messages: number;
}

export class StreamWriter {
  readonly kind: StreamKind;
  isScheduled = false;
  readonly #options: StreamWriterOptions;
  readonly #encoder: FrameEncoder;
  readonly #writer = new ByteWriter(FLUSH_BYTES);
  readonly #attachments = new Attachments();
  #messages = 0;
  #queue: Batch[] = [];
  #queueBytes = 0;
  #queueMessages = 0;
  #isBlocked = false;
  /** Bytes sent from the queue since last yielding to the event loop. */
  #bytesSinceYield = 0;
  #isClosed = false;
  /**
   * Used to detect a stalled connection: the number of buffered bytes at the last check, and the
   * time since which that number has not changed.
   */
  #stuckBytes = 0;
  #stuckSinceMs: number | undefined;

  constructor(options: StreamWriterOptions) {
    this.kind = options.kind;
    this.#options = options;
    this.#encoder = frameEncoder(options.kind);
    options.response.events = {
      onDrain: () => this.#onDrain(),
      onClose: () => this.#fail("the connection was closed"),
    };
  }

  /** Queues a message. Returns false, and drops it, if the queue is full or the stream closed. */
  send(message: Message): boolean {
    if (this.#isClosed) return false;
    if (this.#queueMessages + this.#messages >= STREAM_QUEUE_MESSAGES_MAX) return false;
    if (this.#queueBytes >= STREAM_QUEUE_BYTES_MAX) return false;
    this.#encoder.encode(this.#writer, message, this.#attachments);
    this.#messages += 1;
    if (this.#writer.length + this.#attachments.bytes >= FLUSH_BYTES) this.flush();
    else if (!this.isScheduled) this.#options.schedule(this);
    return true;
  }

  flush(): void {
    if (this.#messages === 0 && this.#writer.length === 0) return;
    if (this.#isClosed) return;
    const batch = { bytes: this.#writer.take(), messages: this.#messages };
    this.#messages = 0;
    const isPart = batch.bytes.length <= WRITE_BYTES_MAX && this.#attachments.bytes === 0;
    assert(this.#isBlocked || this.#queue.length === 0, "a batch must not overtake the queue");
    if (isPart && !this.#isBlocked) return this.#write(batch);
    const parts = this.#attachments.within(batch.bytes);
    this.#attachments.clear();
    for (const [at, bytes] of parts.entries())
      this.#enqueue({ bytes, messages: at === parts.length - 1 ? batch.messages : 0 });
    if (!this.#isBlocked) this.#writeQueued();
  }

  #enqueue({ bytes, messages }: Batch): void {
    for (let lo = 0; lo < bytes.length; lo += WRITE_BYTES_MAX) {
      const hi = lo + WRITE_BYTES_MAX;
      const isLast = hi >= bytes.length;
      this.#queue.push({ bytes: bytes.subarray(lo, hi), messages: isLast ? messages : 0 });
    }
    this.#queueBytes += bytes.length;
    this.#queueMessages += messages;
  }

  #write({ bytes }: Batch): void {
    this.#options.sentBytes.add(bytes.length);
    if (!this.#options.response.write(bytes)) this.#isBlocked = true;
  }

  /**
   * Resumes writing queued messages when the connection has drained. After every YIELD_BYTES it
   * first yields to the event loop, so that a fast connection cannot starve other work.
   */
  #onDrain(): void {
    this.#stuckSinceMs = undefined;
    if (this.#bytesSinceYield < YIELD_BYTES) return this.#writeQueued();
    this.#options.soon(() => {
      this.#bytesSinceYield = 0;
      this.#writeQueued();
    });
  }

  #writeQueued(): void {
    if (this.#isClosed) return;
    this.#isBlocked = false;
    let count = 0;
    while (!this.#isBlocked && count < this.#queue.length) {
      const batch = this.#queue[count++] as Batch;
      this.#queueBytes -= batch.bytes.length;
      this.#queueMessages -= batch.messages;
      this.#bytesSinceYield += batch.bytes.length;
      this.#write(batch);
    }
    if (count > 0) this.#queue.splice(0, count);
    else this.#bytesSinceYield = 0;
    const isCounted = this.#queueBytes !== 0 || this.#queueMessages !== 0;
    assert(this.#queue.length > 0 || !isCounted, "an empty queue must count nothing");
  }

  /**
   * Sends a link heartbeat, or closes the stream if it has stalled. Called several times within the
   * stream's timeout.
   */
  tick(nowMs: number): void {
    if (this.#isClosed) return;
    if (this.#isBlocked) return this.#checkProgress(nowMs);
    this.#encoder.encodeLinkHeartbeat(this.#writer);
    this.flush();
  }

  #checkProgress(nowMs: number): void {
    const { bufferedBytes } = this.#options.response;
    if (this.#stuckSinceMs === undefined || bufferedBytes !== this.#stuckBytes) {
      this.#stuckBytes = bufferedBytes;
      this.#stuckSinceMs = nowMs;
      return;
    }
    const timeoutMs = this.#options.writeTimeoutMs ?? WRITE_TIMEOUT_MS;
    if (nowMs - this.#stuckSinceMs >= timeoutMs) this.#fail(`write blocked for ${timeoutMs} ms`);
  }

  get isRetransmitting(): boolean {
    return (this.#options.response.retransmissions ?? 0) > 0;
  }

  /**
   * Whether the peer's host has stopped acknowledging data. Writes do not reveal this: the kernel
   * accepts small ones for minutes.
   */
  get isUndelivered(): boolean {
    return (this.#options.response.retransmissions ?? 0) >= RETRANSMISSIONS_MAX;
  }

  get bufferedBytes(): number {
    return this.#queueBytes + this.#writer.length + this.#options.response.bufferedBytes;
  }

  #fail(reason: string): void {
    if (this.#isClosed) return;
    this.close();
    this.#options.onGone(this, reason);
  }

  /** Closes the stream at once, and drops the queued messages. */
  close(): void {
    this.#isClosed = true;
    this.#queue = [];
    this.#queueBytes = 0;
    this.#queueMessages = 0;
    this.#options.response.destroy();
  }

  /** Sends the queued messages, then ends the stream. */
  end(): void {
    this.flush();
    this.#isClosed = true;
    for (const batch of this.#queue) this.#write(batch);
    this.#options.response.end();
  }
}
