/**
 * Which learners are replicas: they stay, and serve clients. In a fleet with voter zones every
 * learner is one. Otherwise a learner announces its --replica, which the feature record keeps.
 */
import type { MemberSettings } from "../common/settings.ts";
import type { RaftStatus } from "../replication/raft-status.ts";
import type { CurrentState } from "../store/state-ref.ts";
import type { Negotiation } from "./negotiation.ts";

export interface ReplicasOptions {
  readonly id: bigint;
  readonly settings: Pick<MemberSettings, "isReplica">;
  readonly state: CurrentState<"machine">;
  readonly raft: Pick<RaftStatus, "progressOf">;
  readonly negotiation: Pick<Negotiation, "releaseOf">;
}

export class Replicas {
  readonly #options: ReplicasOptions;

  constructor(options: ReplicasOptions) {
    this.#options = options;
  }

  has(id: bigint): boolean {
    const { id: self, settings, state, raft, negotiation } = this.#options;
    if (raft.progressOf(id)?.isLearner !== true) return false;
    if (state.current.machine.stored.voterZones.fields.isSet) return true;
    return (id === self ? settings : negotiation.releaseOf(id))?.isReplica === true;
  }

  get includesSelf(): boolean {
    return this.has(this.#options.id);
  }

  get count(): number {
    return this.#options.state.current.machine.members().filter(({ id }) => this.has(id)).length;
  }
}
