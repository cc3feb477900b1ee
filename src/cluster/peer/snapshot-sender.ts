/**
 * Sends a snapshot to one peer (PE-04) as one POST: length, Raft message, file. The body is
 * streamed with backpressure, so memory stays bounded.
 *
 * Transfers to Holdfast peers resume after an interruption. A trailer carries the checksum of the
 * whole file; etcd ignores it. The file is compressed if the receiver offers that.
 */
import { assert, type Counter, storePassMsMax, TransferChecksum } from "#base";
import { formatId } from "#datadir";
import {
  type HttpClientResponse,
  type HttpHeaders,
  readAll,
  sleep,
  statusText,
  waitAtMost,
} from "#io";
import type { SnapshotSource } from "#peer-api";
import { encodeRaftMessage, marshal, type Message } from "#wire";
import { type Context, reasonOf, requestHeaders } from "./context.ts";
import {
  FORWARDED_BYTES_MAX,
  SNAPSHOT_ATTEMPTS_MAX,
  SNAPSHOT_KEEP_MS,
  SNAPSHOT_RETRY_MS,
  SNAPSHOT_SILENCE_MS,
} from "./limits.ts";
import type { TransportMetrics } from "./metrics.ts";
import { isRemoval } from "./pipeline.ts";
import { encodeBlocks } from "./snapshot-blocks.ts";
import type { UrlPicker } from "./url-picker.ts";
import { BLOCK_ENCODING, HEADER, STORE_FORMAT, takesCompressedStores } from "./versions.ts";

export interface SnapshotSenderOptions {
  readonly id: bigint;
  readonly picker: UrlPicker;
  readonly metrics: TransportMetrics;
  /** Whether the peer is Holdfast, and so supports resuming at an offset. */
  readonly isHoldfast: () => boolean;
  readonly onRemoved: () => void;
}

/** The peer rejected the snapshot; a retry would not help. */
class SnapshotRejected extends Error {}

/** A snapshot and the running checksum of the bytes sent, across all attempts. */
interface Transfer {
  readonly source: SnapshotSource;
  checksum: TransferChecksum;
  /** The most bytes that the receiver has reported to have. */
  keptBytes: number;
}

/**
 * Before each attempt to send a snapshot, the sender asks the receiver where to resume and whether
 * it accepts compression. This is the receiver's response.
 */
interface Offer {
  /** The bytes that the receiver has kept from an interrupted attempt. */
  readonly offset: number;
  readonly takesBlocks: boolean;
}

const ETCD_OFFER: Offer = { offset: 0, takesBlocks: false };

export class SnapshotSender {
  readonly #context: Context;
  readonly #options: SnapshotSenderOptions;
  readonly #stop = new AbortController();
  #isBusy = false;

  constructor(context: Context, options: SnapshotSenderOptions) {
    this.#context = context;
    this.#options = options;
  }

  /**
   * Starts sending a snapshot, and takes ownership of `source`. If a transfer is already in
   * progress, the new transfer is reported as failed.
   */
  send(message: Message, source: SnapshotSource): void {
    if (this.#isBusy || this.#stop.signal.aborted) {
      source.close();
      this.#context.timers.soon(() => this.#context.handler.snapshotSent(this.#options.id, true));
      return;
    }
    this.#isBusy = true;
    void this.#run(message, source);
  }

  stop(): void {
    this.#stop.abort();
  }

  async #run(message: Message, source: SnapshotSource): Promise<void> {
    const { clock, handler, logger } = this.#context;
    const { id, metrics } = this.#options;
    const fields = {
      "remote-peer-id": formatId(id),
      "snapshot-index": message.snapshot?.metadata.index,
      format: source.format ?? "bbolt",
      size: source.sizeBytes,
      cold: source.isCold === true,
    };
    logger.info("sending a snapshot", fields);
    const startMs = clock.monotonicMs();
    metrics.snapshotsBeingSent += 1;
    let failure: string | undefined;
    try {
      await this.#attempts(message, source);
    } catch (error) {
      failure = reasonOf(error);
    }
    this.#isBusy = false;
    metrics.snapshotsBeingSent -= 1;
    source.close();
    if (failure === undefined) {
      metrics.snapshotsSent.add();
      metrics.snapshotSendSeconds.observe((clock.monotonicMs() - startMs) / 1000);
      logger.info("sent database snapshot", fields);
    } else {
      metrics.snapshotSendFailures.add();
      logger.warn("cannot send a snapshot", { ...fields, error: failure });
    }
    handler.snapshotSent(id, failure !== undefined);
  }

  async #attempts(message: Message, source: SnapshotSource): Promise<void> {
    const checksum = new TransferChecksum(this.#context.digests);
    const transfer = { source, checksum, keptBytes: 0 };
    for (let attempt = 1; ; attempt += 1) {
      const { keptBytes } = transfer;
      const url = this.#options.picker.pick();
      if (url === undefined) throw new Error("the member has no peer URL");
      try {
        return await this.#post(url, message, transfer);
      } catch (error) {
        this.#options.picker.unreachable(url);
        if (transfer.keptBytes > keptBytes) attempt = 1;
        const isLast = attempt === SNAPSHOT_ATTEMPTS_MAX || !this.#options.isHoldfast();
        if (isLast || error instanceof SnapshotRejected || this.#stop.signal.aborted) throw error;
        this.#context.logger.warn("snapshot transfer interrupted; retrying", {
          "remote-peer-id": formatId(this.#options.id),
          error: reasonOf(error),
        });
        await sleep(this.#context.timers, SNAPSHOT_RETRY_MS * attempt, this.#stop.signal);
      }
    }
  }

  async #post(url: string, message: Message, transfer: Transfer): Promise<void> {
    const { clock, dialTimeoutMs, http, readTimeoutMs } = this.#context;
    const { isHoldfast, metrics, onRemoved } = this.#options;
    const { source } = transfer;
    const offer = isHoldfast() ? await this.#askForOffer(url, message, source) : ETCD_OFFER;
    const compressor = offer.takesBlocks ? this.#context.compressor : undefined;
    const kept = offer.offset <= source.sizeBytes ? offer.offset : 0;
    transfer.keptBytes = Math.max(transfer.keptBytes, kept);
    const checksum = transfer.checksum.rewound(kept);
    transfer.checksum = checksum;
    // Resume a Holdfast store file at the offset that our checksum has reached, even if the peer
    // has kept more bytes. The file may change between reads, so we cannot reread those extra bytes
    // to checksum them.
    const offset = source.format === "store" ? checksum.offset : kept;
    const headers: HttpHeaders = {
      ...requestHeaders(this.#context),
      "content-type": "application/octet-stream",
      trailer: HEADER.snapshotChecksum,
      [HEADER.snapshotBytes]: String(source.sizeBytes),
      ...(source.format === "store" ? { [HEADER.snapshotFormat]: STORE_FORMAT } : {}),
      ...(source.isCold === true ? { [HEADER.snapshotCold]: "1" } : {}),
      ...(offset > 0 ? { [HEADER.snapshotOffset]: String(offset) } : {}),
      ...(compressor && { [HEADER.snapshotEncoding]: BLOCK_ENCODING }),
    };
    const file = fileFrom(transfer, offset);
    const body = bodyOf(message, compressor ? encodeBlocks(file, compressor, clock) : file);
    const reading = new SnapshotRead(body, metrics.sentBytes);
    let answer: HttpClientResponse;
    try {
      answer = await http.request({
        method: "POST",
        url,
        target: "/raft/snapshot",
        headers,
        body: reading.chunks(),
        trailers: () => ({ [HEADER.snapshotChecksum]: checksum.end().toString("hex") }),
        connectTimeoutMs: dialTimeoutMs,
        answerTimeoutMs: SNAPSHOT_KEEP_MS + storePassMsMax(source.sizeBytes),
        writeTimeoutMs: SNAPSHOT_SILENCE_MS,
        signal: this.#stop.signal,
      });
    } finally {
      // Wait until the snapshot file is no longer being read, because a retry reads it again. The
      // wait is limited, so that a hung disk read cannot block the transfer's result forever.
      await waitAtMost(this.#context.timers, SNAPSHOT_SILENCE_MS, reading.over());
    }
    const text = (await readAll(answer.body, FORWARDED_BYTES_MAX, readTimeoutMs)).toString("utf8");
    if (answer.status === 204 || answer.status === 200) return;
    if (isRemoval(answer.status, text)) onRemoved();
    const reason = statusText(answer.status, text);
    throw answer.status < 500 ? new SnapshotRejected(reason) : new Error(reason);
  }

  async #askForOffer(
    url: string,
    { from, snapshot }: Message,
    { format, hasCompressedValues = false }: SnapshotSource,
  ): Promise<Offer> {
    const { dialTimeoutMs, http, forwardTimeoutMs } = this.#context;
    const { index = 0, term = 0 } = snapshot?.metadata ?? {};
    const what = format === "store" ? `&format=${STORE_FORMAT}` : "";
    const answer = await http.request({
      method: "GET",
      url,
      target: `/raft/snapshot/offset?from=${formatId(from)}&index=${index}&term=${term}${what}`,
      headers: requestHeaders(this.#context),
      connectTimeoutMs: dialTimeoutMs,
      answerTimeoutMs: forwardTimeoutMs,
      isAlone: true,
      signal: this.#stop.signal,
    });
    const body = await readAll(answer.body, FORWARDED_BYTES_MAX, forwardTimeoutMs);
    const text = body.toString("latin1").trim();
    if (answer.status !== 200) throw new Error(statusText(answer.status, text));
    // Check again that the peer accepts compressed values. It may have restarted since the transfer
    // began, possibly as etcd.
    if (hasCompressedValues && !takesCompressedStores(answer.headers)) {
      throw new SnapshotRejected("the peer no longer accepts compressed values");
    }
    return {
      offset: /^\d{1,15}$/.test(text) ? Number(text) : 0,
      takesBlocks: answer.headers[HEADER.snapshotEncoding] === BLOCK_ENCODING,
    };
  }
}

async function* bodyOf(message: Message, file: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  const bytes = marshal(encodeRaftMessage, message);
  const length = Buffer.alloc(8);
  length.writeUInt32BE(bytes.length, 4);
  yield Buffer.concat([length, bytes]);
  yield* file;
}

/**
 * Yields the snapshot file from `offset` on, and updates the transfer's checksum. Bytes before
 * `offset` are read only if the checksum does not cover them yet.
 */
async function* fileFrom({ source, checksum }: Transfer, offset: number): AsyncGenerator<Buffer> {
  assert(checksum.offset <= offset, "a resumed transfer must not skip bytes");
  for await (const chunk of source.read(checksum.offset)) {
    const keptBytes = Math.max(0, offset - checksum.offset);
    checksum.update(chunk);
    if (keptBytes < chunk.length) yield chunk.subarray(keptBytes);
  }
  if (checksum.offset !== source.sizeBytes) {
    throw new Error(`the snapshot has ${checksum.offset} bytes instead of ${source.sizeBytes}`);
  }
}

/** One pass over the snapshot file. It must finish before the file is reread or closed. */
class SnapshotRead {
  readonly #source: AsyncIterable<Buffer>;
  readonly #count: Counter;
  readonly #over = Promise.withResolvers<void>();
  #hasBegun = false;

  constructor(source: AsyncIterable<Buffer>, count: Counter) {
    this.#source = source;
    this.#count = count;
  }

  async *chunks(): AsyncGenerator<Buffer> {
    this.#hasBegun = true;
    try {
      for await (const chunk of this.#source) {
        this.#count.add(chunk.length);
        yield chunk;
      }
    } finally {
      this.#over.resolve();
    }
  }

  async over(): Promise<void> {
    if (this.#hasBegun) await this.#over.promise;
  }
}
