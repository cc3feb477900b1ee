/** Tracks the Raft configuration at the applied index, and recent earlier configurations. */
import type { ConfState } from "#wire";

/**
 * How many past configurations are kept. A snapshot that is being sent may be from a slightly
 * earlier index, and needs the configuration at that index.
 */
const CONF_STATES_MAX = 64;

export class ConfStates {
  current: ConfState;
  /** Configurations and the indexes at which they took effect, oldest first. */
  #rows: { readonly index: number; readonly confState: ConfState }[];

  constructor(confState: ConfState) {
    this.current = confState;
    this.#rows = [{ index: 0, confState }];
  }

  /** Voters first, then learners. */
  members(): { id: bigint; isVoter: boolean }[] {
    const { voters, learners } = this.current;
    return [...voters, ...learners].map((id) => ({ id, isVoter: voters.includes(id) }));
  }

  /** The configuration at `index`, or the oldest one kept if `index` is before that. */
  at(index: number): ConfState {
    const found = this.#rows.findLast((row) => row.index <= index) ?? this.#rows[0];
    return (found as { confState: ConfState }).confState;
  }

  add(index: number, confState: ConfState): void {
    this.current = confState;
    this.#rows = [...this.#rows.slice(1 - CONF_STATES_MAX), { index, confState }];
  }

  /** Forgets the past configurations, as after a snapshot was installed. */
  restore(confState: ConfState): void {
    this.#rows = [];
    this.add(0, confState);
  }
}
