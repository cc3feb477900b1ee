/** Options and public interface of the peer transport. */
import type {
  Clock,
  Compressor,
  Digests,
  Entropy,
  HttpClient,
  HttpStreamHandler,
  Logger,
  Timers,
} from "#io";
import type { PeerMetrics, PeerTraffic, PeerNetwork } from "#peer-api";

export interface PeerOptions {
  readonly http: HttpClient;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly digests: Digests;
  /** Compresses snapshots. If unset, they are sent and received uncompressed. */
  readonly compressor?: Compressor | undefined;
  /**
   * Whether value compression is enabled. If so, this member tells its peers that it accepts
   * snapshots that contain compressed values.
   */
  readonly compressesValues?: boolean;
  readonly entropy: Entropy;
  readonly logger: Logger;
  /** The etcd version announced to peers, such as "3.7.1". */
  readonly serverVersion: string;
  /** The Holdfast version announced to peers. */
  readonly holdfastVersion: string;
  /** The zone announced to peers, if it is not empty. */
  readonly zone?: string;
  /** Whether this member tells its peers that it was started with --replica. */
  readonly isReplica?: boolean;
  /** This member's advertised peer URLs. */
  readonly peerUrls: readonly string[];
  /** The Raft election timeout. The dial timeout is 1 s longer (PE-35). */
  readonly electionTimeoutMs: number;
  /** Idle timeout of a stream. Three link heartbeats are sent in this time (PE-34). */
  readonly readTimeoutMs?: number;
  /** A stream whose writes make no progress for this long is closed. */
  readonly writeTimeoutMs?: number;
}

export interface Peers {
  readonly network: PeerNetwork;
  /** Handles all requests on the peer URLs. */
  readonly handle: HttpStreamHandler;
  /** Metrics of all current peers. */
  metrics(): (PeerMetrics & PeerTraffic)[];
}
