/** Keeps agent.json up to date: the host's cluster, and the peer URLs that it may use. */
import type { AgentOptions } from "../ports.ts";
import { isSameCluster } from "../record.ts";
import { type HostReport, leaderAmong, type StoredMember } from "../report.ts";
import type { Neighbors } from "./neighbors.ts";
import type { HostState, HostStorage } from "./storage.ts";
import {
  hasAddress,
  mayBeCopy,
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

  constructor(options: Options, storage: HostStorage, neighbors: Neighbors) {
    this.#options = options;
    this.#storage = storage;
    this.#neighbors = neighbors;
  }

  get state(): HostState {
    return this.#state;
  }

  /** Throws DataDirectoryError. */
  async open(): Promise<void> {
    this.#state = await this.#storage.open();
  }

  /** Whether a peer URL may be used. unconfirmed.ts has the rule. */
  mayContact(url: string): boolean {
    return !hasAddress(this.#state.unconfirmed ?? [], url) || this.#isConfirmed(url);
  }

  /** The peer URLs that --join names. */
  listed(): string[] {
    return this.#options.listings().flatMap((listing) => listing.urls);
  }

  #isConfirmed(url: string): boolean {
    const { peerUrls } = this.#options.settings;
    return hasAddress([...peerUrls, ...this.listed(), ...this.#neighbors.known()], url);
  }

  /** Where this host's cluster runs, if that is only at URLs that --join does not lead to. */
  async findOriginal([self, ...others]: Hosts): Promise<string | undefined> {
    const { unconfirmed = [], copyOf } = this.#state;
    // Proof stands even if another copy, which could not reach the original, runs its member.
    if (copyOf !== undefined) return copyOf;
    if (!mayBeCopy(self, others)) return undefined;
    const original = originalAmong(self, await this.#neighbors.peek(unconfirmed));
    if (original?.isProof) await this.save({ copyOf: original.url });
    return original?.url;
  }

  async rememberIdentity(stored: StoredMember | undefined): Promise<void> {
    const { usesMachineId, peerUrls } = this.#options.settings;
    const [url = ""] = peerUrls;
    const { ownUrls = [] } = this.#state;
    await this.save({
      ...splitRemembered(this.#state, stored, { peerUrls, listed: this.listed() }),
      usesMachineId,
      ownUrls: [...ownUrls.filter((other) => other !== url), url].slice(-OWN_URLS_MAX),
    });
  }

  /** Saves the cluster's identity and the peers' URLs, for when the --join list is out of date. */
  async remember([self, ...others]: Hosts): Promise<void> {
    const { cluster, neighbors } = self;
    const unconfirmed = stillUnconfirmed(self, others, (url) => this.#isConfirmed(url));
    const isCopy = self.member === undefined && unconfirmed.includes(this.#state.copyOf ?? "");
    await this.save({ unconfirmed, copyOf: isCopy ? this.#state.copyOf : undefined });
    const leader = leaderAmong(others.filter((host) => isSameCluster(host.cluster, cluster)));
    const listed = leader?.member?.members.flatMap((row) => row.peerUrls.slice(0, 1));
    await this.save({ memberUrls: self.hasData ? undefined : (listed ?? this.#state.memberUrls) });
    const isNewPeer = neighbors.some((url) => !this.#state.peerUrls.includes(url));
    if (isNewPeer) await this.save({ peerUrls: neighbors });
    if (JSON.stringify(cluster) === JSON.stringify(this.#state.cluster)) return;
    await this.save({ cluster, pledge: undefined });
  }

  /** Saves the host's state. A change appears in the host's report only once it is durable. */
  async save(changes: Partial<HostState>): Promise<void> {
    const state = { ...this.#state, ...changes };
    if (JSON.stringify(state) === JSON.stringify(this.#state)) return;
    await this.#storage.save(state);
    this.#state = state;
  }
}
