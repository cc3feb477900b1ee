/** Keeps agent.json up to date: the host's cluster, and the peer URLs that it may use. */
import { hasAddress, isSameCluster, leaderAmong, type StoredMember } from "#recovery";
import type { AgentOptions } from "../ports.ts";
import type { HostReport } from "../report.ts";
import { type CopyEvent, type CopyState, heldBy, nextCopyState, proofOf } from "./copy-state.ts";
import type { Neighbors } from "./neighbors.ts";
import type { HostState, HostStorage } from "./storage.ts";
import {
  mayBeCopy,
  type Original,
  originalAmong,
  splitRemembered,
  stillUnconfirmed,
} from "./unconfirmed.ts";

/** A host remembers at most this many of its own former peer URLs. */
const OWN_URLS_MAX = 8;

type Options = Pick<AgentOptions, "listings" | "settings">;
/** The reports of all hosts that respond, this one first. */
type Hosts = readonly [HostReport, ...HostReport[]];

export class HostMemory {
  readonly #options: Options;
  readonly #storage: HostStorage;
  readonly #neighbors: Neighbors;
  #state: HostState = { peerUrls: [] };
  #copy: CopyState = { kind: "settled", unconfirmed: [] };

  constructor(options: Options, storage: HostStorage, neighbors: Neighbors) {
    this.#options = options;
    this.#storage = storage;
    this.#neighbors = neighbors;
  }

  get state(): HostState {
    return this.#state;
  }

  get originalAt(): string | undefined {
    return heldBy(this.#copy);
  }

  /** Loads agent.json. Throws DataDirectoryError. */
  async open(): Promise<void> {
    this.#state = await this.#storage.open();
  }

  /** Whether a peer URL may be used. unconfirmed.ts has the rule. */
  mayContact(url: string): boolean {
    return !hasAddress(this.#state.unconfirmed ?? [], url) || this.#isConfirmed(url);
  }

  /** The peer URLs that --join resolves to. */
  listed(): string[] {
    return this.#options.listings().flatMap((listing) => listing.urls);
  }

  #isConfirmed(url: string): boolean {
    const { peerUrls } = this.#options.settings;
    return hasAddress([...peerUrls, ...this.listed(), ...this.#neighbors.known()], url);
  }

  /**
   * Looks for this host's cluster at the unconfirmed peer URLs. If the cluster runs there, this
   * host is probably a copy.
   */
  async findOriginal([self, ...others]: Hosts): Promise<Original | undefined> {
    const url = proofOf(this.#copy);
    // Stored proof that this host is a copy stays valid, even if another copied host has failed to
    // find the original and has started its member.
    if (url !== undefined) return { url, isProof: true };
    if (!mayBeCopy(self, others)) return undefined;
    return originalAmong(self, await this.#neighbors.peek(this.#copy.unconfirmed));
  }

  async rememberIdentity(stored: StoredMember | undefined): Promise<void> {
    const { usesMachineId, peerUrls } = this.#options.settings;
    const [url = ""] = peerUrls;
    const { ownUrls: former = [], copyOf } = this.#state;
    const ownUrls = [...former.filter((other) => other !== url), url].slice(-OWN_URLS_MAX);
    const urls = splitRemembered(this.#state, stored, { peerUrls, listed: this.listed() });
    const event = { kind: "started", unconfirmed: urls.unconfirmed, copyOf } as const;
    await this.apply(event, { ...urls, usesMachineId, ownUrls });
  }

  /** Saves the cluster's identity and the peers' URLs, for when the --join list is out of date. */
  async remember([self, ...others]: Hosts): Promise<void> {
    const { cluster, neighbors } = self;
    await this.#forgetOriginalsUrls([self, ...others]);
    const unconfirmed = stillUnconfirmed(self, others, (url) => this.#isConfirmed(url));
    await this.apply({ kind: "polled", unconfirmed, runsMember: self.member !== undefined });
    const leader = leaderAmong(others.filter((host) => isSameCluster(host.cluster, cluster)));
    const listed = leader?.member?.members.flatMap((row) => row.peerUrls.slice(0, 1));
    await this.save({ memberUrls: self.hasData ? undefined : (listed ?? this.#state.memberUrls) });
    const isNewPeer = neighbors.some((url) => !this.#state.peerUrls.includes(url));
    if (isNewPeer) await this.save({ peerUrls: neighbors });
    if (JSON.stringify(cluster) === JSON.stringify(this.#state.cluster)) return;
    await this.save({ cluster, pledge: undefined });
  }

  /**
   * A host whose ID still responds at its former address has not moved from there: it is a clone.
   * It must not pass for the original if that stops responding.
   */
  async #forgetOriginalsUrls([self, ...others]: Hosts): Promise<void> {
    const taken = others.filter(({ id }) => id === self.id).flatMap(({ peerUrls }) => peerUrls);
    const isOwn = (url: string): boolean => self.peerUrls.includes(url) || !taken.includes(url);
    if (taken.length > 0) await this.save({ ownUrls: this.#state.ownUrls?.filter(isOwn) });
  }

  /**
   * Applies an event to the state that tracks whether this host is a copy. Saves the result to
   * agent.json in one write, together with `changes`.
   */
  async apply(event: CopyEvent, changes: Partial<HostState> = {}): Promise<void> {
    const next = nextCopyState(this.#copy, event);
    await this.save({ ...changes, unconfirmed: next.unconfirmed, copyOf: proofOf(next) });
    this.#copy = next;
  }

  /**
   * Lets a suspected or proven copy serve again after a recovery. It writes nothing to disk, so a
   * disk fault cannot prevent it.
   */
  recovered(): void {
    this.#copy = nextCopyState(this.#copy, { kind: "recovered" });
  }

  /** Saves the host's state. A change appears in the host's report only once it is durable. */
  async save(changes: Partial<HostState>): Promise<void> {
    const state = { ...this.#state, ...changes };
    if (JSON.stringify(state) === JSON.stringify(this.#state)) return;
    await this.#storage.save(state);
    this.#state = state;
  }
}
