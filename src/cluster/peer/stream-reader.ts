/**
 * The receiving end of a stream: this member dials and the peer writes (PE-30).
 *
 * Redials until stopped: immediately when an established stream ends, but with at least REDIAL_MS
 * between attempts (PE-35), except once after `hurry`. Rejections are only logged, unless they say
 * that this member was removed (PE-20) or is a duplicate process.
 */
import { MalformedError } from "#base";
import { formatId } from "#datadir";
import {
  type HttpBody,
  type HttpClientResponse,
  type HttpHeaders,
  readAll,
  statusText,
  type Timer,
} from "#io";
import type { Message } from "#wire";
import { type Context, isRefused, reasonOf, requestHeaders } from "./context.ts";
import { FrameDecoder } from "./frame-decoder.ts";
import type { StreamKind } from "./frame-encoder.ts";
import {
  FORWARDED_BYTES_MAX,
  REDIAL_AFTER_RESET_MS,
  REDIAL_MS,
  REDIAL_REMOVED_MS,
} from "./limits.ts";
import { skewError } from "./release.ts";
import type { UrlPicker } from "./url-picker.ts";
import { HEADER, parseId, supportsStreams } from "./versions.ts";

export interface StreamReaderEvents {
  onUp(reader: StreamReader): void;
  onDown(reader: StreamReader, reason: string): void;
  onDialFailed(reason: string): void;
  /** Called when a dial is refused because nothing listens at the peer's URL. */
  onRefused(): void;
  onMessage(message: Message): void;
  onBytes(count: number): void;
  /** Called with the response headers when the peer accepts the stream. */
  onKnown(headers: HttpHeaders): void;
  onRemoved(): void;
  /** Called when the peer reports that a different process responds at this member's URL. */
  onDuplicate(): void;
}

export interface StreamReaderOptions {
  readonly kind: StreamKind;
  /** The peer's member ID. */
  readonly id: bigint;
  readonly picker: UrlPicker;
  readonly events: StreamReaderEvents;
}

/** The peer responded to a dial, but no stream was established. */
class Refusal extends Error {
  readonly isRemoval: boolean;
  isOfOtherCluster = false;

  constructor(message: string, isRemoval = false) {
    super(message);
    this.isRemoval = isRemoval;
  }
}

export class StreamReader {
  readonly kind: StreamKind;
  /** Whether any dial has failed since this reader started. */
  hasFailed = false;
  /**
   * Whether the peer's latest response to a dial accepted the stream but showed an incompatible
   * version.
   */
  isIncompatible = false;
  readonly #context: Context;
  readonly #options: StreamReaderOptions;
  readonly #stop = new AbortController();
  #body: HttpBody | undefined;
  #timer: Timer | undefined;
  #dialledAtMs = Number.NEGATIVE_INFINITY;
  /** Whether a stream was just lost and no dial has completed since. */
  #isFreshlyLost = false;
  #isPausedByFailure = false;
  /** Whether `hurry` has skipped a redial delay since a stream was last up. */
  #wasHurried = false;
  #lastWarning = "";

  constructor(context: Context, options: StreamReaderOptions) {
    this.#context = context;
    this.#options = options;
    this.kind = options.kind;
  }

  get isUp(): boolean {
    return this.#body !== undefined;
  }

  start(): void {
    void this.#dial();
  }

  /**
   * Redials at once after a failed dial, because the peer is known to be running. Only the first
   * call has an effect until a stream is up. Otherwise, two members that reject each other's dials
   * would keep triggering each other's redials without a pause.
   */
  hurry(): void {
    if (!this.#isPausedByFailure || this.#wasHurried) return;
    this.#wasHurried = true;
    this.#dialAfter(0);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#stop.abort();
    this.#body?.destroy();
  }

  #dialAfter(delayMs: number): void {
    if (this.#stop.signal.aborted) return;
    this.#timer?.cancel();
    this.#timer = this.#context.timers.after(delayMs, () => void this.#dial());
  }

  async #dial(): Promise<void> {
    const { clock, dialTimeoutMs, handler, http } = this.#context;
    const { id, picker } = this.#options;
    const url = picker.pick();
    this.#dialledAtMs = clock.monotonicMs();
    this.#isPausedByFailure = false;
    if (url === undefined) return this.#dialAfter(REDIAL_MS);
    try {
      const answer = await http.request({
        method: "GET",
        url,
        target: `/raft/stream/${this.kind}/${formatId(handler.id)}`,
        headers: { ...requestHeaders(this.#context), [HEADER.raftTo]: formatId(id) },
        connectTimeoutMs: dialTimeoutMs,
        answerTimeoutMs: dialTimeoutMs,
        isAlone: true,
        signal: this.#stop.signal,
      });
      await this.#accept(answer);
    } catch (error) {
      if (!this.#stop.signal.aborted) this.#onFailure(url, error);
    }
  }

  async #accept(answer: HttpClientResponse): Promise<void> {
    const { handler, holdfastVersion, readTimeoutMs, serverVersion } = this.#context;
    const { status, headers, body } = answer;
    this.isIncompatible = false;
    if (status !== 200) {
      const text = (await readAll(body, FORWARDED_BYTES_MAX, readTimeoutMs)).toString("utf8");
      if (headers[HEADER.duplicate] !== undefined) this.#options.events.onDuplicate();
      // A release that is too old may refuse us first, with advice that no longer applies.
      const reason = skewError(holdfastVersion, headers) ?? statusText(status, text);
      const refusal = new Refusal(reason, status === 410);
      const clusterId = parseId(headers[HEADER.clusterId]);
      refusal.isOfOtherCluster = status === 412 && ![0n, handler.clusterId].includes(clusterId);
      throw refusal;
    }
    const mismatch = supportsStreams(headers, serverVersion)
      ? skewError(holdfastVersion, headers)
      : `version ${headers[HEADER.serverVersion]} does not support Raft streams`;
    if (mismatch !== undefined) {
      this.isIncompatible = true;
      body.destroy();
      throw new Refusal(mismatch);
    }
    this.#options.events.onKnown(headers);
    this.#lastWarning = "";
    this.#body = body;
    this.#wasHurried = false;
    this.#isFreshlyLost = false;
    this.#options.events.onUp(this);
    this.#receive(body, handler.id);
  }

  #receive(body: HttpBody, ownId: bigint): void {
    const { events, id, kind } = this.#options;
    const decoder = new FrameDecoder({
      kind,
      from: id,
      to: ownId,
      onMessage: (message) => events.onMessage(message),
    });
    let malformed: string | undefined;
    const onData = (chunk: Buffer): void => {
      if (malformed !== undefined) return;
      events.onBytes(chunk.length);
      try {
        decoder.push(chunk);
      } catch (error) {
        // Only MalformedError means bad input from the peer. Rethrow other errors, which are local
        // bugs.
        if (!(error instanceof MalformedError)) throw error;
        malformed = error.message;
        body.destroy();
      }
    };
    const onError = (error: Error): void => this.#onLost(malformed ?? reasonOf(error));
    const onEnd = (): void => this.#onLost("closed by the peer");
    body.start({ onData, onEnd, onError }, this.#context.readTimeoutMs);
  }

  #onLost(reason: string): void {
    this.#body = undefined;
    if (this.#stop.signal.aborted) return;
    this.#isFreshlyLost = true;
    this.#options.events.onDown(this, reason);
    const sinceMs = this.#context.clock.monotonicMs() - this.#dialledAtMs;
    if (sinceMs >= REDIAL_MS) void this.#dial();
    else this.#dialAfter(REDIAL_MS - sinceMs);
  }

  #onFailure(url: string, error: unknown): void {
    const { events, id, picker } = this.#options;
    const reason = reasonOf(error);
    this.hasFailed = true;
    events.onDialFailed(reason);
    if (reason !== this.#lastWarning) {
      this.#lastWarning = reason;
      this.#context.logger.warn("cannot open a stream", {
        "remote-peer-id": formatId(id),
        "stream-type": this.kind,
        url,
        error: reason,
        // Log etcd's exact text for a cluster ID mismatch, because start scripts search the log for
        // it.
        ...(error instanceof Refusal &&
          error.isOfOtherCluster && { error: "cluster ID mismatch", response: reason }),
      });
    }
    if (error instanceof Refusal && error.isRemoval) {
      events.onRemoved();
      return this.#dialAfter(REDIAL_REMOVED_MS);
    }
    if (isRefused(error)) events.onRefused();
    else if (reason === "ECONNRESET" && this.#isFreshlyLost) {
      this.#isFreshlyLost = false;
      return this.#dialAfter(REDIAL_AFTER_RESET_MS);
    }
    this.#isFreshlyLost = false;
    picker.unreachable(url);
    this.#isPausedByFailure = true;
    this.#dialAfter(REDIAL_MS);
  }
}
