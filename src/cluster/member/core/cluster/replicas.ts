/**
 * Decides which learners are replicas, that is, permanent learners that serve clients. In a fleet
 * with voter zones, every learner is a replica. Otherwise a learner announces that it runs with
 * --replica, and the feature record stores this.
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
