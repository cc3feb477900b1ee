/**
 * One remote member: the streams in both directions, and the POST pipeline as a fallback.
 *
 * Appends use the msgapp stream, else the message stream; other messages use the message stream.
 * Without a stream they are POSTed (PE-36). A message that cannot be queued is dropped and the peer
 * is reported unreachable; Raft retransmits.
 */
import { formatId } from "#datadir";
import type { HttpHeaders, HttpStreamResponse } from "#io";
import type { PeerRelease, SnapshotSource } from "#peer-api";
import { entryForEtcd, type Message, MessageType } from "#wire";
import type { Context } from "./context.ts";
import type { StreamKind } from "./frame-encoder.ts";
import { TransportMetrics } from "./metrics.ts";
import { PacketLoss } from "./packet-loss.ts";
import { Pipeline } from "./pipeline.ts";
import { Prober } from "./prober.ts";
import { releaseOf } from "./release.ts";
import { ProcessCheck } from "./process-check.ts";
import { ForwardedRequests } from "./forwarded-requests.ts";
import { SnapshotSender } from "./snapshot-sender.ts";
import { StreamReader } from "./stream-reader.ts";
import { StreamWriter } from "./stream-writer.ts";
import { UrlPicker } from "./url-picker.ts";
import { takesCompressedStores, takesStores } from "./versions.ts";

/**
 * A log message copied from etcd. Start scripts wait for this text as proof that this member still
 * belongs to the cluster.
 */
const ESTABLISHED = "established TCP streaming connection with remote peer";

/** The callbacks that the transport gives to each of its peers. */
export interface PeerEvents {
  readonly schedule: (writer: StreamWriter) => void;
  readonly onMessage: (from: Peer, message: Message) => void;
  /** Called when a peer reports that this member was removed from the cluster. */
  readonly onRemoved: () => void;
  /** A peer reports that another process is already running with this member's ID. */
  readonly onDuplicate: () => void;
}

export class Peer {
  readonly id: bigint;
  readonly picker: UrlPicker;
  readonly metrics: TransportMetrics;
  readonly processes: ProcessCheck;
  readonly packetLoss = new PacketLoss();
  readonly requests: ForwardedRequests;
  /** Monotonic time since which at least one inbound stream has been up. */
  activeSinceMs: number | undefined;
  /** The release that the peer runs; undefined until a stream has been established. */
  release: PeerRelease | undefined;
  /** Whether the peer accepts snapshots as Holdfast store files, and not only as bbolt files. */
  takesStores = false;
  takesCompressedStores = false;
  readonly #context: Context;
  readonly #events: PeerEvents;
  readonly #readers: readonly StreamReader[];
  readonly #pipeline: Pipeline;
  readonly #snapshots: SnapshotSender;
  readonly #prober: Prober;
  #msgapp: StreamWriter | undefined;
  #message: StreamWriter | undefined;
  /** Whether an inbound stream has been up since the peer's process was last reported as exited. */
  #wasUp = false;
  #isReporting = false;
  #isStopped = false;

  /** With `isRemote`, the peer is not in the local membership and is reached only by POST. */
  constructor(
    context: Context,
    events: PeerEvents,
    options: { id: bigint; urls: readonly string[]; isRemote: boolean },
  ) {
    const { id } = options;
    this.id = id;
    this.#context = context;
    this.#events = events;
    const picker = new UrlPicker(options.urls);
    const metrics = new TransportMetrics(id);
    const { onRemoved } = events;
    this.picker = picker;
    this.requests = new ForwardedRequests(context, picker, metrics);
    this.metrics = metrics;
    this.processes = new ProcessCheck(context, {
      id,
      urls: () => picker.all(),
      isActive: () => metrics.isActive,
    });
    this.#pipeline = new Pipeline(context, {
      id,
      picker,
      sentBytes: metrics.sentBytes,
      sentFailures: metrics.sentFailures,
      isActive: () => metrics.isActive,
      onUnreachable: () => this.#reportUnreachable(),
      onRemoved,
    });
    const isHoldfast = (): boolean => this.isHoldfast;
    this.#snapshots = new SnapshotSender(context, { id, picker, metrics, isHoldfast, onRemoved });
    this.#prober = new Prober(context, { id, picker, metrics });
    this.#readers = options.isRemote ? [] : [this.#reader("msgapp"), this.#reader("message")];
    for (const reader of this.#readers) reader.start();
  }

  #reader(kind: StreamKind): StreamReader {
    const { receivedBytes } = this.metrics;
    const events = {
      onUp: (reader: StreamReader) => {
        this.#wasUp = true;
        this.metrics.dialError = undefined;
        this.#context.logger.info(ESTABLISHED, this.#fields(reader.kind));
        this.#changed();
      },
      onDown: (reader: StreamReader, reason: string) => {
        if (!this.#isStopped) this.metrics.receivedFailures.add();
        this.#context.logger.info("lost a stream from a peer", this.#fields(reader.kind, reason));
        this.#changed();
      },
      onDialFailed: (reason: string) => void (this.metrics.dialError = reason),
      onRefused: () => this.#onRefused(),
      onMessage: (message: Message) => {
        if (message.type === MessageType.APP) this.metrics.appendsReceived += 1;
        this.#events.onMessage(this, message);
      },
      onBytes: (count: number) => receivedBytes.add(count),
      onKnown: (headers: HttpHeaders) => {
        this.know(headers);
        this.processes.responded(headers);
      },
      onDuplicate: this.#events.onDuplicate,
      onRemoved: this.#events.onRemoved,
    };
    return new StreamReader(this.#context, { kind, id: this.id, picker: this.picker, events });
  }

  get isHoldfast(): boolean {
    return this.release !== undefined && this.release.version !== "";
  }

  /**
   * Whether the peer is connected and runs Holdfast, or the first dial to it is still under way.
   */
  get mayRespond(): boolean {
    if (this.metrics.isActive) return this.isHoldfast;
    return this.#readers.every((reader) => !reader.hasFailed);
  }

  /**
   * Records the peer's release from the headers of an established stream. Do not pass the headers
   * of a refused stream: the member may be starting, or a proxy or another program may have
   * responded.
   */
  know(headers: HttpHeaders): void {
    this.release = releaseOf(headers);
    this.takesStores = takesStores(headers);
    this.takesCompressedStores = takesCompressedStores(headers);
  }

  #fields(kind: StreamKind, error?: string): Record<string, unknown> {
    return {
      "remote-peer-id": formatId(this.id),
      "stream-type": kind,
      ...(error === undefined ? {} : { error }),
    };
  }

  /** After a refused dial, reports that the peer's process has exited, unless a stream is up. */
  #onRefused(): void {
    if (!this.#wasUp || this.#readers.some((reader) => reader.isUp)) return;
    this.#wasUp = false;
    this.#context.handler.processGone(this.id);
  }

  /** Starts writing to a stream that the peer dialed, replacing an older one (PE-37). */
  attach(kind: StreamKind, response: HttpStreamResponse): void {
    const writer = new StreamWriter({
      kind,
      response,
      sentBytes: this.metrics.sentBytes,
      writeTimeoutMs: this.#context.writeTimeoutMs,
      schedule: this.#events.schedule,
      soon: (run) => this.#context.timers.soon(run),
      onGone: (gone, reason) => this.#detach(gone, reason),
    });
    const older = kind === "msgapp" ? this.#msgapp : this.#message;
    if (kind === "msgapp") this.#msgapp = writer;
    else this.#message = writer;
    if (older !== undefined) {
      older.close();
      this.#reportUnreachable();
    }
    this.#context.logger.info("opened a stream to a peer", this.#fields(kind));
    for (const reader of this.#readers) reader.hurry();
    this.#changed();
  }

  #detach(writer: StreamWriter, reason: string): void {
    if (this.#msgapp === writer) this.#msgapp = undefined;
    else if (this.#message === writer) this.#message = undefined;
    else return;
    this.#context.logger.info("lost a stream to a peer", this.#fields(writer.kind, reason));
    this.metrics.sentFailures.add();
    // Report the peer as unreachable, because the messages queued on the stream are lost.
    this.#reportUnreachable();
    this.#changed();
  }

  #changed(): void {
    const inbound = this.#readers.filter((reader) => reader.isUp).length;
    this.metrics.streams =
      Number(this.#msgapp !== undefined) + Number(this.#message !== undefined) + inbound;
    // The peer is active only if an inbound stream is up. An outbound stream proves nothing,
    // because the kernel accepts writes to a frozen or dead peer for minutes.
    const isActive = inbound > 0;
    if (isActive === this.metrics.isActive) return;
    this.metrics.isActive = isActive;
    this.activeSinceMs = isActive ? this.#context.clock.monotonicMs() : undefined;
    const fields = { "remote-peer-id": formatId(this.id) };
    if (isActive) return this.#context.logger.info("peer became active", fields);
    this.metrics.disconnects.add();
    if (!this.#isStopped) this.#context.logger.warn("peer became inactive", fields);
  }

  send(message: Message): void {
    if (this.isHoldfast) return this.#send(message);
    // Convert the entries to a form that is safe for etcd, since the peer may run etcd. A Holdfast
    // peer understands the converted entries too.
    this.#send({ ...message, entries: message.entries.map(entryForEtcd) });
  }

  #send(message: Message): void {
    const stream =
      message.type === MessageType.APP ? (this.#msgapp ?? this.#message) : this.#message;
    // Do not fall back to POST for an incompatible peer: a release that does not check version skew
    // would accept the message.
    if (stream === undefined && this.#readers.some((reader) => reader.isIncompatible)) return;
    const isTaken =
      stream === undefined || message.type === MessageType.SNAP
        ? this.#pipeline.send(message)
        : stream.send(message);
    if (isTaken && message.type === MessageType.APP) this.metrics.appendsSent += 1;
    if (isTaken) return;
    this.metrics.sentFailures.add();
    this.#reportUnreachable();
  }

  sendSnapshot(message: Message, source: SnapshotSource): void {
    this.#snapshots.send(message, source);
  }

  /**
   * Reports the peer as unreachable. The report is deferred so that `send` does not re-enter Raft,
   * and is made at most once per event-loop iteration.
   */
  #reportUnreachable(): void {
    if (this.#isReporting || this.#isStopped) return;
    this.#isReporting = true;
    this.#context.timers.soon(() => {
      this.#isReporting = false;
      if (!this.#isStopped) this.#context.handler.unreachable(this.id);
    });
  }

  tick(nowMs: number): void {
    this.#msgapp?.tick(nowMs);
    this.#message?.tick(nowMs);
  }

  /**
   * Samples packet loss, and ends outbound streams whose data the peer's host no longer
   * acknowledges. Without a stream, messages are sent by POST until the peer reconnects.
   */
  checkDelivery(): void {
    const { timers, writeTimeoutMs } = this.#context;
    this.packetLoss.sample(this.#message?.isRetransmitting === true);
    for (const writer of [this.#msgapp, this.#message]) {
      if (writer?.isUndelivered !== true) continue;
      // End the stream gracefully, so that proposals already written to it may still arrive. Raft
      // does not resend lost proposals.
      writer.end();
      timers.after(writeTimeoutMs, () => writer.close());
      this.#detach(writer, "the peer's host acknowledges no data");
    }
  }

  get hasDialled(): boolean {
    return this.#message !== undefined;
  }

  probe(): void {
    if (this.#readers.length > 0) void this.#prober.probe();
  }

  get bufferedBytes(): number {
    return (this.#msgapp?.bufferedBytes ?? 0) + (this.#message?.bufferedBytes ?? 0);
  }

  /** Sends what is queued and ends the outbound streams. Call `stop` afterwards. */
  end(): void {
    this.#isStopped = true;
    this.#msgapp?.end();
    this.#message?.end();
  }

  stop(): void {
    this.#isStopped = true;
    for (const reader of this.#readers) reader.stop();
    this.#pipeline.stop();
    this.#snapshots.stop();
    this.#prober.stop();
    this.#msgapp?.close();
    this.#message?.close();
    this.#msgapp = undefined;
    this.#message = undefined;
  }
}
