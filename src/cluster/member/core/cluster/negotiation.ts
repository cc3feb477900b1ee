/**
 * Feature negotiation: which members can apply which kinds of log entry.
 *
 * A member announces its release when it opens a Raft stream. The leader copies the announcements
 * into the replicated feature record, so they survive restarts and are known while a member is
 * down. The leader always writes the whole record, because etcd members do not store it. Migrating
 * such a member to Holdfast changes the record, and that write gives the member a complete copy.
 */
import { type FeatureName, NEGOTIATED_FEATURES, PEER_FEATURES } from "#apply";
import { assert, errorText } from "#base";
import { formatId } from "#datadir";
import type { Logger } from "#io";
import type { PeerNetwork, PeerRelease } from "#peer-api";
import type { MemberAttributes } from "#wire";
import type { Proposer } from "../replication/proposer.ts";
import type { CurrentState } from "../store/state-ref.ts";
import type { BlockingMember, MemberNegotiation } from "../common/types.ts";
import {
  decideRelease,
  decideSupport,
  decodeFeatureRecord,
  encodeFeatureRecord,
  type FeatureRecord,
  isRecorded,
  isSameRelease,
  type ReleaseFacts,
} from "./feature-record.ts";

/**
 * How often the leader checks that the feature record matches the releases that the members have
 * announced.
 */
const UPDATE_PERIOD_MS = 500;
const EMPTY: FeatureRecord = { members: {}, inUse: [] };

export interface NegotiationOptions {
  readonly id: bigint;
  readonly state: CurrentState<"machine">;
  readonly raft: { readonly isLeader: boolean };
  readonly network: Pick<PeerNetwork, "releaseOf" | "connectedSinceMs">;
  readonly proposer: Pick<Proposer, "propose">;
  readonly logger: Logger;
  /** Called if the cluster uses a feature that this release lacks. The member must stop. */
  readonly onUnsupported: (error: Error) => void;
}

export class Negotiation implements MemberNegotiation {
  readonly #options: NegotiationOptions;
  /** The stored text that `#record` was decoded from. */
  #text: string | undefined;
  #record = EMPTY;
  /** Whether the stored feature record was decoded without dropping any unknown fields. */
  #isExact = false;
  /**
   * Release announcements that may be outdated, because the member's row in the feature record has
   * changed since.
   */
  readonly #superseded = new WeakSet<PeerRelease>();
  #updateAtMs = 0;
  #isProposing = false;

  constructor(options: NegotiationOptions) {
    this.#options = options;
  }

  releaseOf(id: bigint): PeerRelease | undefined {
    return decideRelease(this.#factsOf(id));
  }

  /** Whether a member is known to run etcd. */
  get hasEtcd(): boolean {
    const members = this.#options.state.current.machine.members();
    return members.some(({ id }) => this.releaseOf(id)?.version === "");
  }

  /** Whether the member can apply the feature's entries; undefined if nothing is known about it. */
  supports(id: bigint, feature: FeatureName): boolean | undefined {
    return decideSupport(this.#factsOf(id), feature);
  }

  blockingMembers(feature: FeatureName): BlockingMember[] {
    const { machine } = this.#options.state.current;
    const negotiated = NEGOTIATED_FEATURES.find(({ name }) => name === feature);
    assert(negotiated !== undefined, "features: members announce only negotiated features");
    const blockingMembers: BlockingMember[] = [];
    for (const { id, name } of machine.members()) {
      if (id === this.#options.id) continue;
      const isSupported = this.supports(id, feature);
      // A member whose release is unknown, because it has not started yet, blocks a feature only if
      // the feature is not in use already.
      if (isSupported ?? negotiated.isInUse(machine.stored[feature])) continue;
      blockingMembers.push({ id, name, release: this.releaseOf(id) });
    }
    return blockingMembers;
  }

  /**
   * Reads the feature record from the store. Call it at startup, and whenever the record may have
   * changed.
   */
  reloadRecord(): void {
    const text = this.#options.state.current.machine.stored.features.text;
    if (text === this.#text) return;
    const previous = this.#record;
    this.#text = text;
    this.#record = this.#decode(text);
    this.#isExact = JSON.stringify(this.#record) === text;
    this.#supersedeAnnouncements(previous);
    this.#requireSupport();
  }

  #decode(text: string | undefined): FeatureRecord {
    try {
      return text === undefined ? EMPTY : decodeFeatureRecord(text);
    } catch (error) {
      this.#options.logger.warn("ignoring an invalid feature record; the leader will replace it", {
        error: errorText(error),
      });
      return EMPTY;
    }
  }

  /**
   * Marks a member's announced release as outdated if its row in the feature record has changed,
   * since the member may have restarted with another release.
   */
  #supersedeAnnouncements(previous: FeatureRecord): void {
    const { state, network } = this.#options;
    for (const { id } of state.current.machine.members()) {
      const key = formatId(id);
      if (isSameRelease(previous.members[key], this.#record.members[key])) continue;
      const announced = network.releaseOf(id);
      if (announced !== undefined) this.#superseded.add(announced);
    }
  }

  /** Stops a downgraded member before it serves state that it does not understand. */
  #requireSupport(): void {
    const missing = this.#record.inUse.filter((feature) => !PEER_FEATURES.includes(feature));
    if (missing.length === 0) return;
    const message =
      `the cluster uses features that this release of Holdfast lacks (${missing.join(", ")}); ` +
      "upgrade this member; its data is intact";
    this.#options.onUnsupported(new Error(message));
  }

  /** On the leader, proposes an updated feature record if needed, in a member attributes entry. */
  tick(nowMs: number, attributes: MemberAttributes): void {
    const { id, state, raft, proposer } = this.#options;
    if (this.#isProposing || nowMs < this.#updateAtMs) return;
    this.#updateAtMs = nowMs + UPDATE_PERIOD_MS;
    if (!raft.isLeader) return;
    const { machine } = state.current;
    const members = machine.members();
    const used = NEGOTIATED_FEATURES.filter(({ name, isInUse }) => isInUse(machine.stored[name]));
    const inUse = used.map(({ name }) => name);
    // A single member that uses no feature has nothing to negotiate.
    const isRecordStored = machine.stored.features.text !== undefined;
    if (members.length === 1 && inUse.length === 0 && !isRecordStored) return;
    const releases = members.map((member) => [member.id, this.releaseOf(member.id)] as const);
    if (this.#isExact && isRecorded(this.#record, releases, inUse)) return;
    const features = encodeFeatureRecord(releases, inUse);
    this.#isProposing = true;
    // If the proposal fails, the stored record is still outdated, so a later tick retries.
    const settled = (): void => void (this.#isProposing = false);
    const recorded = (): void => {
      settled();
      const versions = releases.map(
        ([member, release]) =>
          `${formatId(member)}=${release === undefined ? "unknown" : release.version || "etcd"}`,
      );
      this.#options.logger.info("recorded the members' releases", { versions, "in-use": inUse });
    };
    proposer.propose(
      { kind: "memberAttributesSet", memberId: id, attributes, features },
      { done: recorded, refused: settled },
    );
  }

  #factsOf(id: bigint): ReleaseFacts {
    const { network } = this.#options;
    const recorded = this.#record.members[formatId(id)];
    const announced = network.releaseOf(id);
    const isConnected = id === this.#options.id || network.connectedSinceMs(id) !== undefined;
    const isCurrent = isConnected || (announced !== undefined && !this.#superseded.has(announced));
    return { announced, isCurrent, recorded };
  }
}
