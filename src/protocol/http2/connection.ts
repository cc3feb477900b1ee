/**
 * One HTTP/2 connection, server or client side, without any I/O (RFC 9113).
 *
 * `receive` parses input and reports it through `Http2Events`. Calls such as `sendHeaders` append
 * frames to `output`, which the driver takes in batches. The caller supplies the time. There are no
 * promises, timers or per-frame objects: a small request allocates only a `Stream`.
 *
 * This file has the states of the connection and its streams, and the receive windows. See also
 * frame-reader.ts (reassembly), send-queue.ts (DATA and the send windows), hpack-*.ts (header
 * blocks) and flood-guard.ts (abuse). Server push, priorities and CONNECT are not supported.
 *
 * Invariant: each stream in `#streams` has `isClosed` false; all others have it true.
 */
import { assert, compareShort, IdTable, readUint32, writeUint32 } from "#base";
import { BANDWIDTH_PROBE, BandwidthProbe } from "./bandwidth-probe.ts";
import {
  ConnectionError,
  ErrorCode,
  flowControlError,
  protocolError,
  selfDependency,
  sizeError,
} from "./error-code.ts";
import { FloodGuard } from "./flood-guard.ts";
import { Flag, FrameType, INITIAL_WINDOW_BYTES, PREFACE, readUint31, Setting } from "./frame.ts";
import { FrameReader } from "./frame-reader.ts";
import type { HeaderBlock } from "./header-block.ts";
import { HpackDecoder } from "./hpack-decoder.ts";
import {
  type HeaderList,
  type HeaderSource,
  HpackEncoder,
  PreparedHeaders,
} from "./hpack-encoder.ts";
import {
  FRAME_BYTES_MAX,
  HANDSHAKE_MS,
  type Http2Limits,
  RAPID_RESET_MS,
  RESET_STREAMS_REMEMBERED,
  SENT_FRAME_BYTES_MAX,
  STREAM_QUEUE_HIGH_BYTES,
  WINDOW_BYTES_MAX,
} from "./limits.ts";
import { OutputBuffer } from "./output.ts";
import { SendQueue } from "./send-queue.ts";
import { Stream } from "./stream.ts";

/** Callbacks to the connection's owner, made from inside `receive`, `takeOutput` and `tick`. */
export interface Http2Events<C> {
  /**
   * Called with the headers of a request, the headers of a response other than 1xx, or trailers.
   * `block` is shared and immutable.
   */
  onHeaders(stream: Stream<C>, block: HeaderBlock, endStream: boolean): void;
  /**
   * Body data arrived in `chunk[lo, hi)`. The bytes are never overwritten, so they may be kept. The
   * range may be empty at the end of the stream.
   */
  onData(stream: Stream<C>, chunk: Buffer, lo: number, hi: number, endStream: boolean): void;
  /** The stream was closed by a peer reset, a stream error or the connection's end. Called once. */
  onReset(stream: Stream<C>, code: number): void;
  /** Called when sending may resume, after `sendData` or `hasCapacity` returned false. */
  onDrain(stream: Stream<C>): void;
  /** Called when the peer sends a PING. The connection itself sends the acknowledgement. */
  onPing(): void;
  onPingAck(value: number): void;
  /**
   * No more streams can be opened: the peer sent GOAWAY, or a client ran out of stream IDs. Streams
   * above `lastStreamId` were reset with REFUSED_STREAM; the others continue.
   */
  onGoaway(code: number, lastStreamId: number, debugText: string): void;
  /** Called when the peer's settings, such as `peerStreamsMax`, have changed. */
  onSettings(): void;
  /** Output has become pending. Call `takeOutput` by the end of this event-loop iteration. */
  onOutput(): void;
  /**
   * Called once when the connection ends, after every stream's `onReset`. The owner must send the
   * pending output (a GOAWAY), and then close the socket.
   */
  onClose(code: number, reason: string): void;
}

export interface Http2Options<C> {
  readonly role: "server" | "client";
  readonly limits: Http2Limits;
  readonly events: Http2Events<C>;
}

const FRAME_HEADERS = FrameType.HEADERS << 8;
const DRAIN_PING = 0x6472_6169;
const STREAM_ID_MAX = 0x7fff_ffff;
/** How long a drain waits for the peer to acknowledge its PING. */
const DRAIN_PING_MS = 1_000;

export class Http2Connection<C> {
  /** The frames waiting to be sent. Access `output.buffer` only right after `reserveData`. */
  readonly output: OutputBuffer;
  /** The current monotonic time, as last passed to `receive` or `tick`. */
  nowMs = 0;
  /** How many streams the peer allows us to have open at once. */
  peerStreamsMax = Number.POSITIVE_INFINITY;
  /**
   * Whether the connection is closed. If so, input is ignored, and only the bytes already in
   * `output` are still sent.
   */
  isClosed = false;
  /** When bytes last came from the peer. */
  receivedMs = 0;
  /**
   * Whether HEADERS or DATA were sent since this flag was last cleared. gRPC's keepalive policy
   * uses it to decide whether a client's PING is allowed.
   */
  sentSincePing = false;

  readonly #isServer: boolean;
  readonly #limits: Http2Limits;
  readonly #events: Http2Events<C>;
  readonly #decoder: HpackDecoder;
  readonly #encoder = new HpackEncoder();
  readonly #guard: FloodGuard;
  readonly #probe = new BandwidthProbe(() => this.#acknowledgePing(BANDWIDTH_PROBE, 0));
  readonly #streams = new IdTable<Stream<C>>();
  readonly #reader: FrameReader<Stream<C>>;
  readonly #sender: SendQueue<C>;

  #startedMs = 0;
  #lastPeerStreamId = 0;
  #nextStreamId: number;
  /** A ring of the stream IDs that this side reset most recently. */
  readonly #resetIds: number[] = [];
  #resetIdsNext = 0;
  /** Bytes received since the connection's last WINDOW_UPDATE. */
  #receivedBytes = 0;

  /** The last stream ID announced in our GOAWAY. Peer streams with a higher ID are refused. */
  #peerStreamIdMax = STREAM_ID_MAX;
  #drainStartedMs = -1;
  #isDrained = false;
  /**
   * Whether opening new streams is forbidden. If so, a client connection closes after its last
   * stream.
   */
  #refusesNewStreams = false;

  constructor(options: Http2Options<C>) {
    this.#isServer = options.role === "server";
    this.#limits = options.limits;
    this.#events = options.events;
    this.#decoder = new HpackDecoder(options.limits.headerListBytesMax);
    this.#guard = new FloodGuard(options.limits);
    this.#nextStreamId = this.#isServer ? 2 : 1;
    this.output = new OutputBuffer(() => options.events.onOutput());
    this.#reader = new FrameReader(this.#isServer, options.limits, {
      onDataBegin: (id, length) => this.#acceptData(id, length),
      onData: (stream, chunk, lo, hi, end) => this.#deliverData(stream, chunk, lo, hi, end),
      onDataEnd: () => this.#returnWindow(),
      onHeaderBlock: (id, bytes, lo, hi, endStream) =>
        this.#headerBlock(id, this.#decoder.decode(bytes, lo, hi), endStream),
      onFrame: (type, flags, id, bytes, lo, length) =>
        this.#receiveFrame(type, flags, id, bytes, lo, length),
    });
    this.#sender = new SendQueue(this.output, options.limits.queuedBytesMax, {
      onData: (length) => {
        this.sentSincePing = true;
        this.#guard.useful();
        this.#probe.sending(length);
      },
      onTrailers: (stream, trailers) => this.#writeHeaders(stream, trailers, true),
      onEnd: (stream) => this.#endLocal(stream),
      onDrain: (stream) => options.events.onDrain(stream),
    });
  }

  /** The number of open streams. */
  get streamCount(): number {
    return this.#streams.size;
  }

  /** Total bytes queued on all streams, waiting for flow-control window or for the socket. */
  get queuedBytes(): number {
    return this.#sender.queuedBytes;
  }

  /** Whether `openStream` may be called. False until the peer's SETTINGS have arrived. */
  get canOpenStream(): boolean {
    return (
      this.#reader.hasSettings &&
      !this.isClosed &&
      !this.#refusesNewStreams &&
      this.#nextStreamId < STREAM_ID_MAX &&
      this.#streams.size < this.peerStreamsMax
    );
  }

  get isGoingAway(): boolean {
    return this.#refusesNewStreams || this.#drainStartedMs >= 0 || this.isClosed;
  }

  /** The open streams, oldest first. */
  streams(): readonly Stream<C>[] {
    return this.#streams.select();
  }

  /** Sends this side's preface. Call it before any other method. */
  start(nowMs: number): void {
    this.nowMs = nowMs;
    this.#startedMs = nowMs;
    this.receivedMs = nowMs;
    this.#guard.tick(nowMs);
    const { output } = this;
    if (!this.#isServer) {
      const offset = this.output.reserve(PREFACE.length);
      output.buffer.set(PREFACE, offset);
    }
    const settings: number[] = this.#isServer
      ? [Setting.MAX_CONCURRENT_STREAMS, Math.min(this.#limits.concurrentStreamsMax, 0xffff_ffff)]
      : [Setting.ENABLE_PUSH, 0];
    settings.push(Setting.INITIAL_WINDOW_SIZE, this.#limits.streamWindowBytes);
    settings.push(Setting.MAX_HEADER_LIST_SIZE, this.#limits.headerListBytesMax);
    let at = this.output.frame(settings.length * 3, FrameType.SETTINGS << 8, 0);
    for (let position = 0; position < settings.length; position += 2) {
      output.buffer[at] = 0;
      output.buffer[at + 1] = settings[position] as number;
      writeUint32(output.buffer, at + 2, settings[position + 1] as number);
      at += 6;
    }
    const more = this.#limits.connectionWindowBytes - INITIAL_WINDOW_BYTES;
    if (more > 0) this.#writeUint32Frame(FrameType.WINDOW_UPDATE << 8, 0, more);
  }

  // ---- bytes in ----

  /**
   * Processes bytes from the peer, and takes ownership of `chunk`. The peer's protocol errors are
   * reported through `onReset` or `onClose`, not thrown.
   */
  receive(chunk: Buffer, nowMs: number): void {
    if (this.isClosed) return;
    this.nowMs = nowMs;
    this.receivedMs = nowMs;
    try {
      this.#reader.read(chunk);
      if (this.output.pendingBytes > this.#limits.outputBytesMax) this.#overflow();
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
      this.fail(error.code, error.message);
    }
  }

  // ---- DATA ----

  /**
   * Charges a DATA frame to the receive windows. Returns the frame's stream, or undefined if the
   * frame must be discarded.
   */
  #acceptData(id: number, length: number): Stream<C> | undefined {
    this.#receivedBytes += length;
    if (this.#receivedBytes > this.#limits.connectionWindowBytes) {
      throw flowControlError("connection window exceeded");
    }
    const stream = this.#streams.get(id);
    if (stream === undefined || stream.remoteEnded || !stream.headersReceived) {
      this.#strayData(id, stream);
      return undefined;
    }
    stream.receiveWindow -= length;
    if (stream.receiveWindow < 0) {
      this.#streamError(stream, ErrorCode.FLOW_CONTROL_ERROR);
      return undefined;
    }
    return stream;
  }

  #strayData(id: number, stream: Stream<C> | undefined): void {
    if (id === 0 || this.#isIdle(id)) throw protocolError("DATA on an idle stream");
    this.#guard.overhead();
    if (stream === undefined) {
      if (!this.#resetIds.includes(id)) this.#writeReset(id, ErrorCode.STREAM_CLOSED);
    } else {
      const isEarly = !stream.headersReceived;
      this.#streamError(stream, isEarly ? ErrorCode.PROTOCOL_ERROR : ErrorCode.STREAM_CLOSED);
    }
  }

  #deliverData(stream: Stream<C>, chunk: Buffer, lo: number, hi: number, endStream: boolean): void {
    if (stream.isClosed) return;
    if (stream.contentLengthLeft >= 0) {
      stream.contentLengthLeft -= hi - lo;
      if (stream.contentLengthLeft < 0 || (endStream && stream.contentLengthLeft > 0)) {
        this.#streamError(stream, ErrorCode.PROTOCOL_ERROR);
        return;
      }
    }
    if (hi > lo) this.#guard.useful();
    else if (!endStream) this.#guard.overhead();
    if (endStream) this.#endRemote(stream);
    this.#events.onData(stream, chunk, lo, hi, endStream);
    if (endStream) this.#closeIfDrained();
    else if (!stream.isClosed && !stream.isPaused) this.#returnStreamWindow(stream);
  }

  /**
   * Handles the peer's END_STREAM, and removes the stream if both sides have ended. This runs
   * before the owner's callback, so that a client can reuse the stream's slot in that callback.
   */
  #endRemote(stream: Stream<C>): void {
    stream.remoteEnded = true;
    if (!stream.localEnded) return;
    this.#streams.delete(stream.id);
    this.#forget(stream);
  }

  #returnWindow(): void {
    if (this.#receivedBytes * 2 < this.#limits.connectionWindowBytes) return;
    this.#writeUint32Frame(FrameType.WINDOW_UPDATE << 8, 0, this.#receivedBytes);
    this.#receivedBytes = 0;
  }

  #returnStreamWindow(stream: Stream<C>): void {
    const full = stream.receiveWindowMax;
    if (stream.receiveWindow * 2 > full) return;
    const update = full - stream.receiveWindow;
    this.#writeUint32Frame(FrameType.WINDOW_UPDATE << 8, stream.id, update);
    stream.receiveWindow = full;
  }

  // ---- header blocks ----

  #headerBlock(id: number, block: HeaderBlock, endStream: boolean): void {
    const stream = this.#streams.get(id);
    if (stream === undefined) {
      if (this.#isServer && this.#isIdle(id)) this.#openByPeer(id, block, endStream);
      else this.#strayHeaders(id);
      return;
    }
    if (stream.remoteEnded) {
      this.#guard.overhead();
      this.#streamError(stream, ErrorCode.STREAM_CLOSED);
      return;
    }
    if (!stream.headersReceived) {
      this.#response(stream, block, endStream);
      return;
    }
    // Trailers must end the stream, and any declared content-length must have been received.
    if (block.trailersFault() !== undefined || !endStream || stream.contentLengthLeft > 0) {
      this.#streamError(stream, ErrorCode.PROTOCOL_ERROR);
      return;
    }
    if (block.isTooLarge) {
      this.#streamError(stream, ErrorCode.ENHANCE_YOUR_CALM);
      return;
    }
    this.#deliverHeaders(stream, block, true);
  }

  #response(stream: Stream<C>, block: HeaderBlock, endStream: boolean): void {
    if (block.isTooLarge) {
      this.#streamError(stream, ErrorCode.ENHANCE_YOUR_CALM);
    } else if (block.responseFault() !== undefined) {
      this.#streamError(stream, ErrorCode.PROTOCOL_ERROR);
    } else if (block.status >= 200) {
      stream.headersReceived = true;
      this.#deliverHeaders(stream, block, endStream);
    } else if (endStream || block.status === 101) {
      this.#streamError(stream, ErrorCode.PROTOCOL_ERROR);
    } else {
      this.#guard.overhead();
    }
  }

  #deliverHeaders(stream: Stream<C>, block: HeaderBlock, endStream: boolean): void {
    if (endStream) this.#endRemote(stream);
    else if (block.contentLength >= 0) stream.contentLengthLeft = block.contentLength;
    this.#events.onHeaders(stream, block, endStream);
    if (endStream) this.#closeIfDrained();
  }

  #strayHeaders(id: number): void {
    if (this.#isIdle(id)) throw protocolError("HEADERS on an idle stream");
    this.#guard.overhead();
    // Late trailers are expected on a stream that this side reset. A client ignores them on any
    // closed stream, because it may have canceled more calls than it remembers.
    if (!this.#isServer || this.#resetIds.includes(id)) return;
    throw new ConnectionError(ErrorCode.STREAM_CLOSED, "HEADERS on a closed stream");
  }

  #openByPeer(id: number, block: HeaderBlock, endStream: boolean): void {
    if ((id & 1) === 0) throw protocolError("a client's stream with an even id");
    this.#lastPeerStreamId = id;
    const limits = this.#limits;
    if (
      id > this.#peerStreamIdMax ||
      this.#streams.size >= limits.concurrentStreamsMax ||
      this.#sender.queuedBytes > limits.queuedBytesRefuse
    ) {
      this.#guard.overhead();
      this.#writeReset(id, ErrorCode.REFUSED_STREAM);
      return;
    }
    const isBroken = block.requestFault() !== undefined || (endStream && block.contentLength > 0);
    if (isBroken || block.isTooLarge) {
      this.#guard.rapidReset();
      const code = isBroken ? ErrorCode.PROTOCOL_ERROR : ErrorCode.ENHANCE_YOUR_CALM;
      this.#writeReset(id, code);
      return;
    }
    this.#guard.useful();
    const stream = new Stream<C>(id, limits.streamWindowBytes, this.nowMs);
    stream.headersReceived = true;
    this.#streams.set(id, stream);
    this.#deliverHeaders(stream, block, endStream);
  }

  // ---- the other frames ----

  #receiveFrame(type: number, flags: number, id: number, chunk: Buffer, lo: number, size: number) {
    switch (type) {
      case FrameType.PRIORITY:
        return this.#receivePriority(chunk, lo, size, id);
      case FrameType.RST_STREAM:
        return this.#receiveRstStream(chunk, lo, size, id);
      case FrameType.SETTINGS:
        return this.#receiveSettings(chunk, lo, size, flags, id);
      case FrameType.PUSH_PROMISE:
        throw protocolError("PUSH_PROMISE");
      case FrameType.PING:
        return this.#receivePing(chunk, lo, size, flags, id);
      case FrameType.GOAWAY:
        return this.#receiveGoaway(chunk, lo, size, id);
      case FrameType.WINDOW_UPDATE:
        return this.#receiveWindowUpdate(chunk, lo, size, id);
      default:
        // RFC 9113 4.1: unknown types are ignored.
        return this.#guard.overhead();
    }
  }

  /** Validates a PRIORITY frame. The priority itself is ignored. */
  #receivePriority(chunk: Buffer, lo: number, length: number, id: number): void {
    this.#guard.overhead();
    if (id === 0) throw protocolError("PRIORITY on stream 0");
    if (length === 5 && readUint31(chunk, lo) !== id) return;
    const error = length === 5 ? selfDependency() : sizeError("PRIORITY is not 5 bytes long");
    const stream = this.#streams.get(id);
    if (stream !== undefined) this.#streamError(stream, error.code);
    // An idle stream cannot be reset (RFC 9113 6.4), so fail the whole connection instead.
    else if (this.#isIdle(id)) throw error;
  }

  #receiveRstStream(chunk: Buffer, lo: number, length: number, id: number): void {
    if (length !== 4) throw sizeError("RST_STREAM is not 4 bytes long");
    if (id === 0 || this.#isIdle(id)) throw protocolError("RST_STREAM on an idle stream");
    const stream = this.#streams.get(id);
    if (stream === undefined) {
      this.#guard.overhead();
      return;
    }
    const isRapid = !stream.headersSent && this.nowMs - stream.openedMs < RAPID_RESET_MS;
    this.#remove(stream);
    this.#events.onReset(stream, readUint32(chunk, lo));
    if (this.#isServer && isRapid) this.#guard.rapidReset();
  }

  #receiveSettings(chunk: Buffer, lo: number, length: number, flags: number, id: number): void {
    if (id !== 0) throw protocolError("SETTINGS on a stream");
    this.#guard.overhead();
    if ((flags & Flag.ACK) !== 0) {
      if (length !== 0) throw sizeError("SETTINGS acknowledgement with a payload");
      return;
    }
    if (length % 6 !== 0) throw sizeError("SETTINGS is not a multiple of 6 bytes long");
    for (let at = lo; at < lo + length; at += 6) {
      const name = ((chunk[at] as number) << 8) | (chunk[at + 1] as number);
      this.#applySetting(name, readUint32(chunk, at + 2));
    }
    this.output.frame(0, (FrameType.SETTINGS << 8) | Flag.ACK, 0);
    this.#events.onSettings();
  }

  #applySetting(name: number, value: number): void {
    switch (name) {
      case Setting.HEADER_TABLE_SIZE:
        this.#encoder.setTableBytesMax(value);
        break;
      case Setting.ENABLE_PUSH:
        if (value > 1 || (value === 1 && !this.#isServer)) throw protocolError("ENABLE_PUSH");
        break;
      case Setting.MAX_CONCURRENT_STREAMS:
        this.peerStreamsMax = value;
        break;
      case Setting.INITIAL_WINDOW_SIZE:
        this.#setPeerInitialWindow(value);
        break;
      case Setting.MAX_FRAME_SIZE:
        if (value < FRAME_BYTES_MAX || value > 0xff_ffff) throw protocolError("MAX_FRAME_SIZE");
        this.#sender.frameBytesMax = Math.min(value, SENT_FRAME_BYTES_MAX);
        break;
      default:
        // RFC 9113 6.5.2: unknown settings are ignored.
        break;
    }
  }

  #setPeerInitialWindow(bytes: number): void {
    if (bytes > WINDOW_BYTES_MAX) throw flowControlError("INITIAL_WINDOW_SIZE too large");
    const isMore = bytes > this.#sender.initialWindow;
    this.#sender.initialWindow = bytes;
    if (!isMore) return;
    // The loop below visits every stream, so count this frame more heavily toward the flood limit.
    this.#guard.overhead(this.#streams.size >>> 6);
    for (const stream of this.#streams.select()) {
      if (!this.#sender.addWindow(stream, 0)) throw flowControlError("a stream's window overflows");
    }
    this.#sender.pump();
  }

  #receivePing(chunk: Buffer, lo: number, length: number, flags: number, id: number): void {
    if (id !== 0) throw protocolError("PING on a stream");
    if (length !== 8) throw sizeError("PING is not 8 bytes long");
    this.#guard.overhead();
    if ((flags & Flag.ACK) === 0) {
      if (this.#isServer && compareShort(chunk, lo, lo + 8, BANDWIDTH_PROBE, 0, 8) === 0) {
        this.#probe.received(this.nowMs, this.#sender.queuedBytes > 0);
      } else {
        this.#probe.release();
        this.#acknowledgePing(chunk, lo);
      }
      this.#events.onPing();
      return;
    }
    const value = readUint32(chunk, lo + 4);
    if (value === DRAIN_PING && this.#drainStartedMs >= 0) this.#finishDrain();
    else this.#events.onPingAck(value);
  }

  #acknowledgePing(payload: Buffer, lo: number): void {
    const at = this.output.frame(8, (FrameType.PING << 8) | Flag.ACK, 0);
    payload.copy(this.output.buffer, at, lo, lo + 8);
  }

  #receiveGoaway(chunk: Buffer, lo: number, length: number, id: number): void {
    if (id !== 0) throw protocolError("GOAWAY on a stream");
    if (length < 8) throw sizeError("GOAWAY is shorter than 8 bytes");
    this.#guard.overhead();
    const lastStreamId = readUint31(chunk, lo);
    const code = readUint32(chunk, lo + 4);
    const debugText = chunk.latin1Slice(lo + 8, Math.min(lo + length, lo + 8 + 256));
    this.#goAway(code, lastStreamId, debugText);
  }

  #goAway(code: number, lastStreamId: number, debugText: string): void {
    this.#refusesNewStreams = true;
    const isRefused = ({ id }: Stream<C>): boolean => this.#isOwn(id) && id > lastStreamId;
    for (const stream of this.#streams.select(isRefused)) {
      if (stream.isClosed) continue;
      this.#remove(stream);
      this.#events.onReset(stream, ErrorCode.REFUSED_STREAM);
    }
    this.#events.onGoaway(code, lastStreamId, debugText);
    this.#closeIfDrained();
  }

  #receiveWindowUpdate(chunk: Buffer, lo: number, length: number, id: number): void {
    if (length !== 4) throw sizeError("WINDOW_UPDATE is not 4 bytes long");
    const increment = readUint31(chunk, lo);
    this.#guard.overhead();
    if (id === 0) {
      if (increment === 0) throw protocolError("WINDOW_UPDATE of 0");
      if (!this.#sender.addConnectionWindow(increment)) {
        throw flowControlError("connection window overflows");
      }
      return this.#sender.pump();
    }
    if (this.#isIdle(id)) throw protocolError("WINDOW_UPDATE on an idle stream");
    const stream = this.#streams.get(id);
    if (stream === undefined) return;
    if (increment === 0) this.#streamError(stream, ErrorCode.PROTOCOL_ERROR);
    else if (!this.#sender.addWindow(stream, increment)) {
      this.#streamError(stream, ErrorCode.FLOW_CONTROL_ERROR);
    } else if (stream.queuedBytes > 0) this.#sender.pump();
  }

  #isOwn(id: number): boolean {
    return (id & 1) === (this.#isServer ? 0 : 1);
  }

  #isIdle(id: number): boolean {
    return this.#isOwn(id) ? id >= this.#nextStreamId : id > this.#lastPeerStreamId;
  }

  // ---- methods for the layer above ----

  /**
   * Opens a stream and sends the request headers: the shared `headers`, then the per-request
   * `rest`. Call only while `canOpenStream` is true.
   */
  openStream(
    headers: PreparedHeaders,
    rest: HeaderList | undefined,
    endStream: boolean,
  ): Stream<C> {
    assert(this.canOpenStream, "openStream on a connection that takes no streams");
    const stream = new Stream<C>(this.#nextStreamId, this.#limits.streamWindowBytes, this.nowMs);
    this.#nextStreamId += 2;
    this.#streams.set(stream.id, stream);
    const block =
      rest === undefined
        ? this.#encoder.encodePrepared(headers)
        : this.#encoder.encodeWith(headers, rest);
    this.#writeHeaderBlock(stream, block, endStream);
    return stream;
  }

  /** Sends response headers, or trailers with `endStream`. Trailers wait behind queued data. */
  sendHeaders(stream: Stream<C>, headers: HeaderSource, endStream: boolean): void {
    if (stream.isClosed) return;
    assert(!stream.endPending, "headers after the end of a stream");
    if (stream.queuedBytes > 0) {
      assert(endStream, "headers in the middle of a stream");
      stream.trailers = headers;
      stream.endPending = true;
      return;
    }
    this.#writeHeaders(stream, headers, endStream);
  }

  #writeHeaders(stream: Stream<C>, headers: HeaderSource, endStream: boolean): void {
    const block =
      headers instanceof PreparedHeaders
        ? this.#encoder.encodePrepared(headers)
        : this.#encoder.encode(headers);
    this.#writeHeaderBlock(stream, block, endStream);
  }

  #writeHeaderBlock(stream: Stream<C>, block: Uint8Array, endStream: boolean): void {
    const length = block.length;
    const endFlag = endStream ? Flag.END_STREAM : 0;
    if (length <= 64) {
      const at = this.output.frame(length, FRAME_HEADERS | Flag.END_HEADERS | endFlag, stream.id);
      const { buffer } = this.output;
      for (let position = 0; position < length; position += 1) {
        buffer[at + position] = block[position] as number;
      }
    } else {
      this.#writeLongHeaderBlock(stream.id, block, endFlag);
    }
    stream.headersSent = true;
    this.sentSincePing = true;
    if (endStream) this.#endLocal(stream);
  }

  #writeLongHeaderBlock(id: number, block: Uint8Array, endFlag: number): void {
    let type = FRAME_HEADERS | endFlag;
    for (let lo = 0; lo < block.length;) {
      const hi = Math.min(block.length, lo + this.#sender.frameBytesMax);
      const at = this.output.frame(
        hi - lo,
        type | (hi === block.length ? Flag.END_HEADERS : 0),
        id,
      );
      this.output.buffer.set(block.subarray(lo, hi), at);
      type = FrameType.CONTINUATION << 8;
      lo = hi;
    }
  }

  /**
   * Fast path for small messages: reserves one DATA frame of `length` bytes. Returns the offset in
   * `output.buffer` that the caller must fill before any other call, or -1 if flow control or the
   * socket prevents sending now; use `sendData` then.
   */
  reserveData(stream: Stream<C>, length: number, endStream: boolean): number {
    if (stream.isClosed) return -1;
    assert(!endStream || !this.#isServer, "a server must end a stream with trailers or sendData");
    return this.#sender.reserve(stream, length, endStream);
  }

  /**
   * Whether a response of any size may be sent on `stream` now. False if too much data is queued on
   * the connection; `onDrain` follows.
   */
  hasCapacity(stream: Stream<C>): boolean {
    return stream.isClosed || this.#sender.hasCapacity(stream);
  }

  /**
   * Sends as much of `bytes` as flow control allows and queues the rest. Takes ownership of
   * `bytes`, unless `isBorrowed`: then the rest is copied. Returns false if the stream's queue is
   * full; `onDrain` follows.
   */
  sendData(stream: Stream<C>, bytes: Buffer, endStream: boolean, isBorrowed = false): boolean {
    if (stream.isClosed) return true;
    assert(!stream.endPending, "data after the end of a stream");
    if (endStream) stream.endPending = true;
    const sent = this.#sender.sendNow(stream, bytes, endStream);
    if (sent < bytes.length && !stream.isClosed) {
      // Check the limit before queuing the new bytes, so that a single message larger than the
      // limit can still be sent.
      if (this.#sender.queuedBytes > this.#limits.queuedBytesMax) {
        this.fail(ErrorCode.ENHANCE_YOUR_CALM, "too much data is blocked by flow control");
        return true;
      }
      this.#sender.enqueue(stream, bytes.subarray(sent), isBorrowed);
    }
    if (stream.queuedBytes < STREAM_QUEUE_HIGH_BYTES) return true;
    stream.wantsDrain = true;
    return false;
  }

  /** Sends RST_STREAM, even if this side has already sent END_STREAM. No event follows. */
  resetStream(stream: Stream<C>, code: number): void {
    if (stream.isClosed) return;
    this.#remove(stream);
    this.#writeReset(stream.id, code);
  }

  /** Withholds flow-control window updates, so that the peer stops sending on this stream. */
  pauseStream(stream: Stream<C>): void {
    stream.isPaused = true;
  }

  /** Lets one stream use the connection's whole receive window, to saturate a high-latency link. */
  widenWindow(stream: Stream<C>): void {
    const { streamWindowBytes, connectionWindowBytes } = this.#limits;
    stream.receiveWindowMax = Math.max(streamWindowBytes, connectionWindowBytes);
    this.#returnStreamWindow(stream);
  }

  resumeStream(stream: Stream<C>): void {
    stream.isPaused = false;
    if (!stream.isClosed && !stream.remoteEnded) this.#returnStreamWindow(stream);
  }

  sendPing(value: number): void {
    if (this.isClosed) return;
    const at = this.output.frame(8, FrameType.PING << 8, 0);
    writeUint32(this.output.buffer, at, 0);
    writeUint32(this.output.buffer, at + 4, value);
  }

  /** Sends an empty SETTINGS frame as a probe. It has no effect, but must be acknowledged. */
  sendEmptySettings(): void {
    if (!this.isClosed) this.output.frame(0, FrameType.SETTINGS << 8, 0);
  }

  /**
   * Graceful shutdown. Sends GOAWAY with the maximum stream ID and a PING. After the ack, sends
   * GOAWAY with the actual last ID. Open streams may finish; `onClose` follows the last one.
   */
  drain(): void {
    if (this.isClosed || this.#drainStartedMs >= 0) return;
    this.#drainStartedMs = this.nowMs;
    this.#writeGoaway(STREAM_ID_MAX, ErrorCode.NO_ERROR, "graceful_stop");
    this.sendPing(DRAIN_PING);
  }

  #finishDrain(): void {
    if (this.#isDrained) return;
    this.#isDrained = true;
    this.#peerStreamIdMax = this.#lastPeerStreamId;
    this.#writeGoaway(this.#lastPeerStreamId, ErrorCode.NO_ERROR, "");
    this.#closeIfDrained();
  }

  /**
   * Call after `drain`. Sends a GOAWAY which says that the newest open streams were not processed,
   * and ends them with `onReset`. Streams are refused from the newest backward, stopping at the
   * first that fails `isChosen` or has begun its response. Returns false, and does nothing, while
   * the peer may still open streams.
   */
  refuseNewest(isChosen: (stream: Stream<C>) => boolean): boolean {
    if (!this.#isDrained) return false;
    const open = this.#streams.select().sort((a, b) => a.id - b.id);
    const refused = open.slice(open.findLastIndex((one) => one.headersSent || !isChosen(one)) + 1);
    const [oldest] = refused;
    if (oldest === undefined) return true;
    this.#peerStreamIdMax = Math.max(0, oldest.id - 2);
    this.#writeGoaway(this.#peerStreamIdMax, ErrorCode.NO_ERROR, "");
    for (const stream of refused) {
      this.#remove(stream);
      this.#events.onReset(stream, ErrorCode.REFUSED_STREAM);
    }
    return true;
  }

  #closeIfDrained(): void {
    if (this.#streams.size > 0 || this.isClosed) return;
    if (this.#isDrained || (this.#refusesNewStreams && !this.#isServer)) {
      this.#close(ErrorCode.NO_ERROR, "drained");
    }
  }

  /** Ends the connection: sends GOAWAY with `code`, resets every stream, and calls `onClose`. */
  fail(code: number, reason: string): void {
    if (this.isClosed) return;
    this.#writeGoaway(Math.min(this.#lastPeerStreamId, this.#peerStreamIdMax), code, reason);
    this.#close(code, reason);
  }

  /** Call this when the socket is lost. Resets every stream, and then calls `onClose`. */
  connectionLost(reason = "connection lost"): void {
    if (!this.isClosed) this.#close(ErrorCode.CANCEL, reason);
  }

  #close(code: number, reason: string): void {
    this.isClosed = true;
    this.#reader.close();
    this.#sender.close();
    for (const stream of this.#streams.select()) {
      if (stream.isClosed) continue;
      this.#forget(stream);
      this.#events.onReset(stream, code === ErrorCode.NO_ERROR ? ErrorCode.CANCEL : code);
    }
    this.#streams.clear();
    this.#events.onClose(code, reason);
  }

  /** Runs timeouts and flood accounting. Call about ten times a second. */
  tick(nowMs: number): void {
    this.nowMs = nowMs;
    this.#guard.tick(nowMs);
    if (this.isClosed) return;
    this.#probe.tick(nowMs);
    this.#sender.notifyCapacity();
    if (this.output.pendingBytes > this.#limits.outputBytesMax) this.#overflow();
    if (!this.#reader.hasSettings && nowMs - this.#startedMs > HANDSHAKE_MS) {
      this.fail(ErrorCode.SETTINGS_TIMEOUT, "no SETTINGS");
    }
    if (this.#drainStartedMs >= 0 && nowMs - this.#drainStartedMs > DRAIN_PING_MS) {
      this.#finishDrain();
    }
    if (this.#nextStreamId > this.#limits.openedStreamsMax * 2 && !this.isGoingAway) {
      this.#goAway(ErrorCode.NO_ERROR, STREAM_ID_MAX, "stream IDs exhausted");
    }
    if (this.output.pendingBytes === 0 && nowMs - this.receivedMs > 5_000) this.output.release();
  }

  // ---- bytes out ----

  /** Transfers all pending output, in order, to the driver, which writes it immediately. */
  takeOutput(): Buffer[] {
    const taken = this.output.take();
    if (this.#sender.hasWaiting) this.#sender.pump();
    return taken;
  }

  /**
   * Sets whether the socket is full. While it is, data waits in the streams' queues instead of
   * being added to `output`.
   */
  setOutputBlocked(isBlocked: boolean): void {
    this.#sender.isBlocked = isBlocked;
    if (!isBlocked) this.#sender.pump();
  }

  /** Closes the connection to a peer that does not read, rather than buffering more for it. */
  #overflow(): void {
    this.fail(ErrorCode.ENHANCE_YOUR_CALM, "the peer does not read its responses");
  }

  #endLocal(stream: Stream<C>): void {
    stream.localEnded = true;
    stream.endPending = true;
    if (stream.isClosed) return;
    if (stream.remoteEnded) this.#remove(stream);
    // The whole response has been sent, so tell the client to stop sending the request (RFC 9113
    // 8.1).
    else if (this.#isServer) this.resetStream(stream, ErrorCode.NO_ERROR);
  }

  #remove(stream: Stream<C>): void {
    this.#streams.delete(stream.id);
    this.#forget(stream);
    if (this.#streams.size === 0) this.#closeIfDrained();
  }

  #forget(stream: Stream<C>): void {
    stream.isClosed = true;
    this.#sender.forget(stream);
  }

  /** Resets a stream on which the peer caused an error. */
  #streamError(stream: Stream<C>, code: number): void {
    this.#remove(stream);
    this.#writeReset(stream.id, code);
    this.#events.onReset(stream, code);
    if (this.#isServer) this.#guard.rapidReset();
  }

  #writeReset(id: number, code: number): void {
    this.#resetIds[this.#resetIdsNext] = id;
    this.#resetIdsNext = (this.#resetIdsNext + 1) % RESET_STREAMS_REMEMBERED;
    this.#writeUint32Frame(FrameType.RST_STREAM << 8, id, code);
  }

  #writeGoaway(lastStreamId: number, code: number, debugText: string): void {
    const at = this.output.frame(8 + debugText.length, FrameType.GOAWAY << 8, 0);
    const { buffer } = this.output;
    writeUint32(buffer, at, lastStreamId);
    writeUint32(buffer, at + 4, code);
    buffer.latin1Write(debugText, at + 8, debugText.length);
  }

  #writeUint32Frame(typeAndFlags: number, id: number, value: number): void {
    const at = this.output.frame(4, typeAndFlags, id);
    writeUint32(this.output.buffer, at, value);
  }
}
