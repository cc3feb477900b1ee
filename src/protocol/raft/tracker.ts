/** Tracks the progress, votes and activity of the members in the current configuration. */
import { quorumSize } from "#quorum";
import { type Config, confStateOf, EMPTY_CONFIG, isVoter, memberIds } from "./conf-change.ts";
import { Progress } from "./progress.ts";
import { type Acknowledged, jointCommitted, jointVote, type VoteResult } from "./quorum.ts";
import type { ConfState } from "#wire";

export interface TrackerOptions {
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
}

/**
 * Invariant: `ids` holds the members of `config` in ascending order, and each has a progress whose
 * `isLearner` says whether it is in `config.learners`.
 */
export class Tracker implements Acknowledged {
  config: Config = EMPTY_CONFIG;
  /** The member IDs in ascending order, so that messages go out in the same order in every run. */
  ids: readonly bigint[] = [];
  readonly #options: TrackerOptions;
  /** Each member's progress, in the order of `ids`. A linear search beats hashing a bigint. */
  #progress: readonly Progress[] = [];
  readonly #votes = new Map<bigint, boolean>();

  constructor(options: TrackerOptions) {
    this.#options = options;
  }

  progress(id: bigint): Progress | undefined {
    for (let at = 0; at < this.ids.length; at += 1) {
      if (this.ids[at] === id) return this.#progress[at];
    }
    return undefined;
  }

  confState(): ConfState {
    return confStateOf(this.config);
  }

  /**
   * Switches to `config`. Existing members keep their progress. New members, and members in
   * `joined`, start at log index `next` and are marked active, so that a quorum check does not
   * depose the leader before they have had time to respond.
   */
  switchTo(config: Config, joined: ReadonlySet<bigint>, next: number): void {
    const ids = memberIds(config);
    const all = ids.map((id) => {
      const isLearner = config.learners.has(id);
      let progress = joined.has(id) ? undefined : this.progress(id);
      if (progress === undefined) {
        progress = new Progress({ next, isLearner, ...this.#options });
        progress.isRecentlyActive = true;
      }
      progress.isLearner = isLearner;
      return progress;
    });
    this.config = config;
    this.ids = ids;
    this.#progress = all;
  }

  isVoter(id: bigint): boolean {
    return isVoter(this.config, id);
  }

  /**
   * A number of voters that is certain to form a quorum, whichever voters they are. In a joint
   * configuration, this is an overestimate.
   */
  get quorumSize(): number {
    const { incoming, outgoing } = this.config;
    return outgoing.size > 0 ? incoming.size + outgoing.size : quorumSize(incoming.size);
  }

  /** Whether the configuration has exactly one voter and is not joint. */
  get isSingleton(): boolean {
    return this.config.incoming.size === 1 && this.config.outgoing.size === 0;
  }

  acknowledged(id: bigint): number | undefined {
    return this.progress(id)?.match;
  }

  /** The highest index that a quorum holds; Infinity when there is no voter. */
  committed(): number {
    return jointCommitted(this.config, this);
  }

  resetVotes(): void {
    this.#votes.clear();
  }

  forgetVote(id: bigint): void {
    this.#votes.delete(id);
  }

  /** Records a voter's first response, and ignores later ones. */
  recordVote(id: bigint, isGranted: boolean): void {
    if (!this.#votes.has(id)) this.#votes.set(id, isGranted);
  }

  voteResult(): VoteResult {
    return jointVote(this.config, this.#votes);
  }

  /** Whether a quorum of voters was heard since the last check (thesis 6.2). */
  isQuorumActive(): boolean {
    const active = new Map<bigint, boolean>();
    for (const id of this.ids) {
      const progress = this.progress(id) as Progress;
      if (!progress.isLearner) active.set(id, progress.isRecentlyActive);
    }
    return jointVote(this.config, active) === "won";
  }
}
