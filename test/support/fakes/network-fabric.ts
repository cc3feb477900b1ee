/** The simulated network's links and endpoints, and its interface for requests and snapshots. */
import type { Digests } from "#io";
import type { PeerHandler } from "#peer-api";
import type { Message } from "#wire";
import type { ManualTime } from "./manual-time.ts";
import type { SimulatedProcess } from "./simulated-process.ts";

/** The behavior of one direction of a link. Rates are probabilities in [0, 1]. */
export interface LinkConditions {
  readonly delayMinMs: number;
  readonly delayMaxMs: number;
  readonly lossRate: number;
  readonly duplicateRate: number;
  /** The probability that a message may overtake earlier ones. All others arrive in order. */
  readonly reorderRate: number;
  /** For each chunk of a snapshot: the chance that its connection breaks there. */
  readonly snapshotBreakRate: number;
}

/** The outcome of sending a message. */
export type NetworkFate = "sent" | "delivered" | "lost" | "refused";

export interface OpenEndpointOptions {
  /** The host name, which identifies its links. */
  readonly host: string;
  /** The URLs on which the member listens for peers. */
  readonly urls: readonly string[];
  readonly process: SimulatedProcess;
  /** The member announces --replica. */
  readonly isReplica?: boolean;
}

/** One direction of a link. */
export class SimulatedLink {
  readonly from: string;
  readonly to: string;
  conditions: LinkConditions;
  /** The time that the way between two sites takes. Faults add their delays to it. */
  distanceMs = 0;
  isCut = false;
  changedMs: number;
  inFlight = 0;
  /**
   * The latest arrival time of an in-order message. Later in-order ones do not arrive before it.
   */
  lastArrivalMs = 0;

  constructor(from: string, to: string, conditions: LinkConditions, nowMs: number) {
    this.from = from;
    this.to = to;
    this.conditions = conditions;
    this.changedMs = nowMs;
  }
}

/** A listening member, for one run of its process. */
export interface Endpoint extends OpenEndpointOptions {
  readonly handler: PeerHandler;
  readonly openedMs: number;
  readonly peers: Map<bigint, readonly string[]>;
  /** The URLs of senders that are not in `peers`, learned from their messages. */
  readonly remotes: Map<bigint, readonly string[]>;
  isListening: boolean;
}

export interface NumberedMessage {
  readonly number: number;
  readonly message: Message;
}

export interface NetworkFabric {
  /** By host: whether a connection for calls breaks instead of delivering its next bytes there. */
  readonly resets: ReadonlyMap<string, () => boolean>;
  readonly time: ManualTime;
  readonly digests: Digests;
  readonly forwardTimeoutMs: number;
  link(from: string, to: string): SimulatedLink;
  listener(urls: readonly string[]): Endpoint | undefined;
  hostOf(urls: readonly string[]): string;
  isCut(one: string, other: string): boolean;
  delayMs(link: SimulatedLink): number;
  breaksSnapshot(link: SimulatedLink, atByte: number): boolean;
  nextNumber(): number;
  tell(fate: NetworkFate, from: string, to: string, message: NumberedMessage): void;
  exchange<T>(from: Endpoint, to: Endpoint, run: () => Promise<T>): Promise<T>;
  sleep(ms: number): Promise<void>;
}
