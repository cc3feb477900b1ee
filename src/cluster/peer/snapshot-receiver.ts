/**
 * Receives Raft snapshots from peers. Each sender can have one transfer in progress, so a new
 * transfer aborts the same sender's previous one (PE-04).
 */
import { MalformedError, storePassMsMax } from "#base";
import { formatId } from "#datadir";
import type { HttpBody, HttpStreamRequest, HttpStreamResponse } from "#io";
import type { SnapshotFormat } from "#peer-api";
import { decodeRaftMessage, type Message, MessageType } from "#wire";
import { BodyStream } from "./body-stream.ts";
import { answerHeaders, type Context, reasonOf } from "./context.ts";
import { SNAPSHOT_MESSAGE_BYTES_MAX, SNAPSHOT_SILENCE_MS } from "./limits.ts";
import type { TransportMetrics } from "./metrics.ts";
import { decodeBlocks } from "./snapshot-blocks.ts";
import { BLOCK_ENCODING, HEADER, parseId, STORE_FORMAT } from "./versions.ts";

interface IncomingSnapshot {
  readonly body: HttpBody;
  readonly settled: Promise<void>;
}

export class SnapshotReceiver {
  readonly #context: Context;
  readonly #metricsOf: (id: bigint) => TransportMetrics | undefined;
  readonly #arriving = new Map<bigint, IncomingSnapshot>();

  constructor(context: Context, metricsOf: (id: bigint) => TransportMetrics | undefined) {
    this.#context = context;
    this.#metricsOf = metricsOf;
  }

  async receive(request: HttpStreamRequest, response: HttpStreamResponse): Promise<void> {
    const from = parseId(request.headers[HEADER.from]);
    await this.#endOlder(from);
    const { promise: settled, resolve } = Promise.withResolvers<void>();
    const arriving = { body: request.body, settled };
    this.#arriving.set(from, arriving);
    try {
      await this.#receive(request, response, from);
    } finally {
      if (this.#arriving.get(from) === arriving) this.#arriving.delete(from);
      resolve();
    }
  }

  /**
   * Aborts any earlier transfer from the same sender. The sender has abandoned it, even if its
   * connection still looks open.
   */
  async #endOlder(from: bigint): Promise<void> {
    const older = this.#arriving.get(from);
    if (older === undefined) return;
    older.body.destroy();
    await older.settled;
  }

  async #receive(
    request: HttpStreamRequest,
    response: HttpStreamResponse,
    from: bigint,
  ): Promise<void> {
    const { clock, handler, logger } = this.#context;
    const refuse = (status: number, text: string): void =>
      response.send(status, answerHeaders(this.#context), `${text}\n`);
    const offset = parseOffset(request.headers[HEADER.snapshotOffset]);
    if (offset === undefined) return refuse(400, "the offset is not a number");
    const format = parseFormat(request.headers[HEADER.snapshotFormat]);
    if (format === undefined) return refuse(400, "unsupported snapshot format");
    const encoding = request.headers[HEADER.snapshotEncoding];
    const compressor = encoding === BLOCK_ENCODING ? this.#context.compressor : undefined;
    if (encoding !== undefined && !compressor) return refuse(400, "unsupported snapshot encoding");
    // Allow extra idle time for a resumed bbolt file: the sender must first regenerate the file up
    // to the offset.
    const resumeMs = format === "bbolt" ? storePassMsMax(offset) : 0;
    const stream = new BodyStream(request.body, SNAPSHOT_SILENCE_MS + resumeMs);
    let message: Message;
    try {
      message = await readMessage(stream);
    } catch (error) {
      return refuse(400, `error reading the snapshot message: ${reasonOf(error)}`);
    }
    if (message.type !== MessageType.SNAP || message.snapshot === undefined) {
      return refuse(400, "wrong raft message type");
    }
    if (handler.isRemoved(message.from)) return refuse(403, "the sender was removed");
    if (message.to !== handler.id) return refuse(412, "the snapshot is for another member");
    const isCold = request.headers[HEADER.snapshotCold] === "1";
    const metrics = this.#metricsOf(from);
    const chunks = countedChunks(stream, metrics);
    const fields = {
      "remote-peer-id": formatId(from),
      "snapshot-index": message.snapshot?.metadata.index,
      format,
      offset,
    };
    logger.info("receiving a snapshot", fields);
    const startMs = clock.monotonicMs();
    if (metrics) metrics.snapshotsBeingReceived += 1;
    try {
      await handler.receiveSnapshot({
        message,
        format,
        isCold,
        offset,
        sizeBytes: parseOffset(request.headers[HEADER.snapshotBytes]) ?? 0,
        chunks: compressor ? decodeBlocks(chunks, compressor) : chunks,
        checksum: () => parseChecksum(stream.trailers?.[HEADER.snapshotChecksum]),
      });
      metrics?.snapshotsReceived.add();
      metrics?.snapshotReceiveSeconds.observe((clock.monotonicMs() - startMs) / 1000);
      logger.info("received a snapshot", fields);
      response.send(204, answerHeaders(this.#context));
    } catch (error) {
      metrics?.snapshotReceiveFailures.add();
      logger.warn("cannot receive a snapshot", { ...fields, error: reasonOf(error) });
      refuse(500, reasonOf(error));
    } finally {
      if (metrics) metrics.snapshotsBeingReceived -= 1;
    }
  }

  /**
   * Tells a sender how many bytes of its interrupted snapshot transfer were kept, so that it can
   * resume from there. The query parameters `from`, `index`, `term` and `format` identify the
   * transfer.
   */
  async offset(request: HttpStreamRequest, response: HttpStreamResponse): Promise<void> {
    const { query } = request;
    const from = parseId(query.get("from") ?? undefined);
    const index = parseOffset(query.get("index") ?? "");
    const term = parseOffset(query.get("term") ?? "");
    const format = parseFormat(query.get("format") ?? undefined);
    if (from === 0n || index === undefined || term === undefined || format === undefined) {
      return response.send(
        400,
        answerHeaders(this.#context),
        "from, index and term are required\n",
      );
    }
    await this.#endOlder(from);
    const offset = await this.#context.handler.snapshotOffset(from, index, term, format);
    const offer = this.#context.compressor && { [HEADER.snapshotEncoding]: BLOCK_ENCODING };
    response.send(200, { ...answerHeaders(this.#context), ...offer }, String(offset));
  }
}

async function readMessage(stream: BodyStream): Promise<Message> {
  const head = await stream.read(8);
  const length = head.readUInt32BE(4);
  if (head.readUInt32BE(0) !== 0 || length > SNAPSHOT_MESSAGE_BYTES_MAX) {
    throw new MalformedError("length exceeds the limit", 0);
  }
  return decodeRaftMessage(await stream.read(length));
}

async function* countedChunks(
  stream: BodyStream,
  metrics: TransportMetrics | undefined,
): AsyncGenerator<Buffer> {
  for await (const chunk of stream.chunks()) {
    metrics?.receivedBytes.add(chunk.length);
    yield chunk;
  }
}

/**
 * Parses a snapshot's byte offset. Returns 0 if `text` is absent, and undefined if it is not a
 * number.
 */
function parseOffset(text: string | undefined): number | undefined {
  if (text === undefined) return 0;
  return /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}

/** Parses a snapshot format, which defaults to bbolt. Returns undefined for an unknown format. */
function parseFormat(text: string | undefined): SnapshotFormat | undefined {
  if (text === undefined) return "bbolt";
  return text === STORE_FORMAT ? "store" : undefined;
}

function parseChecksum(text: string | undefined): Buffer | undefined {
  return text !== undefined && /^[0-9a-f]{32}$/.test(text) ? Buffer.from(text, "hex") : undefined;
}
