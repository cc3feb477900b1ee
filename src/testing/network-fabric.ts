/** Links and endpoints of the simulated network, and what requests and snapshots need of it. */
import type { Digests, PeerHandler } from "../io/index.ts";
import type { Message } from "../wire/index.ts";
import type { ManualTime } from "./manual-time.ts";
import type { SimulatedProcess } from "./simulated-process.ts";

/** What one direction of a link is like. Rates are chances in [0, 1]. */
export interface LinkConditions {
  readonly delayMinMs: number;
  readonly delayMaxMs: number;
  readonly lossRate: number;
  readonly duplicateRate: number;
  /** Messages that may overtake others; all else arrives in the order of sending. */
  readonly reorderRate: number;
  /** For each chunk of a snapshot: the chance that its connection breaks there. */
  readonly snapshotBreakRate: number;
}

/** What became of a message. */
export type NetworkFate = "sent" | "delivered" | "lost" | "refused";

export interface OpenEndpointOptions {
  /** Names its links. */
  readonly host: string;
  /** Where it listens for peers. */
  readonly urls: readonly string[];
  readonly process: SimulatedProcess;
  readonly handler: PeerHandler;
}

/** One direction of a link. */
export class SimulatedLink {
  readonly from: string;
  readonly to: string;
  conditions: LinkConditions;
  isCut = false;
  changedMs: number;
  inFlight = 0;
  /** Nothing that keeps its order arrives before what was sent before it. */
  lastArrivalMs = 0;

  constructor(from: string, to: string, conditions: LinkConditions, nowMs: number) {
    this.from = from;
    this.to = to;
    this.conditions = conditions;
    this.changedMs = nowMs;
  }
}

/** A member that listens, in one life of its process. */
export interface Endpoint extends OpenEndpointOptions {
  readonly openedMs: number;
  readonly peers: Map<bigint, readonly string[]>;
  /** Who was heard from and is no member here: they say where they are reached. */
  readonly remotes: Map<bigint, readonly string[]>;
  isListening: boolean;
}

export interface NumberedMessage {
  readonly number: number;
  readonly message: Message;
}

export interface NetworkFabric {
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
