/** A connection to one other member, over which this one forwards its clients' calls. */
import { errorText } from "#base";
import { type ClientCall, type ClientGroup, GRPC_LIMITS_DEFAULT, type GrpcClient } from "#grpc";
import type { Clock, Connection } from "#io";
import { parseAs } from "#schema";
import type { RpcOptions } from "../options.ts";
import { PEER_STATUS, type PeerStatus, STATUS_PATH } from "./protocol.ts";

/** How much of a response can arrive after its client has stopped reading. */
const STREAM_WINDOW_BYTES = 256 * 1024;
/**
 * The size to which the first status request to the peer is padded. It exceeds a jumbo frame. If
 * the network drops large packets, the request is never answered, and the link is never used.
 */
const FIRST_PROBE_BYTES = 10_000;
const DRIFT_MS = 0.5;
const LIMITS = { http2: { ...GRPC_LIMITS_DEFAULT.http2, streamWindowBytes: STREAM_WINDOW_BYTES } };

export class PeerLink {
  readonly id: bigint;
  /**
   * "unsupported": the peer is etcd. "ended": the link accepts no new calls, but open calls may
   * finish.
   */
  phase: "dialing" | "open" | "unsupported" | "ended" = "dialing";
  status: PeerStatus | undefined;
  /** The number of heartbeats since the peer last sent its status, or since `phase` changed. */
  silentTicks = 0;
  /** How long it took to connect, in heartbeat intervals. */
  dialTicks = 0;
  /** How much later than the fastest one the last status arrived, because data was queued. */
  queuedMs = 0;
  /** Whether the link has TLS, and the peer's certificate was verified. */
  isVerified = false;
  readonly #onChange: () => void;
  readonly #clock: Clock;
  /** The lowest difference between a status's arrival and its `sentMs`. */
  #offsetMs = Number.POSITIVE_INFINITY;
  #client: GrpcClient | undefined;
  #statusCall: ClientCall | undefined;

  constructor(
    { member, logger, clock }: RpcOptions,
    group: ClientGroup,
    id: bigint,
    onChange: () => void,
  ) {
    this.id = id;
    this.#clock = clock;
    this.#onChange = onChange;
    member.peerCalls
      .connect(id, (connection) => this.#open(group, connection))
      .then(
        (isSupported) => void (isSupported || this.#enter("unsupported")),
        (error: unknown) => {
          const fields = { "remote-peer-id": id.toString(16), error: errorText(error) };
          logger.debug("cannot connect to a member to forward calls", fields);
          this.#enter("ended");
        },
      );
  }

  #open(group: ClientGroup, connection: Connection): void {
    if (this.phase !== "dialing") return connection.destroy();
    this.dialTicks = this.silentTicks;
    this.isVerified = connection.peer.certificateCommonName !== undefined;
    this.#client = group.open(connection, { authority: "peer", limits: LIMITS });
    const call = this.#client.stream(STATUS_PATH);
    this.#statusCall = call;
    call.onMessage = (message) => this.#enter("open", parseAs(PEER_STATUS, message.toString()));
    call.onEnd = () => this.#enter("ended");
    call.send(Buffer.alloc(FIRST_PROBE_BYTES));
    this.#enter("open");
  }

  /**
   * Requests the peer's status. A missing reply reveals a fault in either direction of the link.
   */
  heartbeat(): void {
    this.silentTicks += 1;
    this.#statusCall?.send(Buffer.alloc(0));
  }

  #enter(phase: PeerLink["phase"], status?: PeerStatus): void {
    if (this.phase === "ended") return;
    this.phase = phase;
    this.status = status;
    this.silentTicks = 0;
    if (status !== undefined) {
      const offsetMs = this.#clock.monotonicMs() - status.sentMs;
      // The margin lets the lowest value follow the drift between the two clocks.
      this.#offsetMs = Math.min(this.#offsetMs + DRIFT_MS, offsetMs);
      this.queuedMs = offsetMs - this.#offsetMs;
    }
    this.#onChange();
  }

  /** Opens a call to the peer. The link must be open. */
  stream(path: string, options: Parameters<GrpcClient["stream"]>[1]): ClientCall {
    return (this.#client as GrpcClient).stream(path, options);
  }

  /** Records that the peer refused a call. It is treated as not serving until its next status. */
  refused(): void {
    if (this.status?.isServing !== true) return;
    this.status = { ...this.status, isServing: false };
    this.#onChange();
  }

  get hasCalls(): boolean {
    return (this.#client?.http2.streamCount ?? 0) > (this.#statusCall?.isDone === false ? 1 : 0);
  }

  /** Ends the open calls with Unavailable. */
  close(): void {
    this.phase = "ended";
    this.status = undefined;
    this.#client?.close();
  }
}
