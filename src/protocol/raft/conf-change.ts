/**
 * Configurations and the changes between them, as pure functions of sets of ids.
 *
 * A change of one voter applies directly, since the old and new majorities overlap (thesis 4.1).
 * Larger changes go through a joint configuration that needs both majorities (thesis 4.3). Learners
 * get the log but do not count toward quorum. The idempotency rules are etcd's.
 */
import { type ConfChange, ConfChangeType, type ConfChangeV2, type ConfState } from "#wire";
import { NONE } from "./types.ts";

/** raftpb.ConfChangeTransition: whether a change uses a joint configuration. */
export const ConfChangeTransition = {
  /** Uses a joint configuration only when needed, and leaves it automatically. */
  AUTO: 0,
  /** Always uses a joint configuration, and leaves it automatically. */
  JOINT_IMPLICIT: 1,
  /** Always uses a joint configuration, and stays in it until an empty change is applied. */
  JOINT_EXPLICIT: 2,
} as const;

/**
 * The voters and learners of the cluster. During a joint configuration, `outgoing` holds the old
 * voters and `incoming` the new voters.
 *
 * Invariant: (1) a learner is in neither `incoming` nor `outgoing`; (2) `learnersNext` is a subset
 * of `outgoing`; (3) outside a joint configuration, `outgoing` and `learnersNext` are empty and
 * `autoLeave` is false.
 */
export interface Config {
  readonly incoming: ReadonlySet<bigint>;
  readonly outgoing: ReadonlySet<bigint>;
  readonly learners: ReadonlySet<bigint>;
  /**
   * Voters that become learners when the joint configuration is left. Until then they vote in
   * `outgoing`.
   */
  readonly learnersNext: ReadonlySet<bigint>;
  /** Whether the leader automatically proposes leaving the joint configuration. */
  readonly autoLeave: boolean;
}

export const EMPTY_CONFIG: Config = {
  incoming: new Set(),
  outgoing: new Set(),
  learners: new Set(),
  learnersNext: new Set(),
  autoLeave: false,
};

/**
 * The new configuration, or why the change was refused. `joined` lists the members that were added,
 * or removed and added again. Their replication progress is reset.
 */
export type ConfChangeOutcome =
  | { readonly kind: "changed"; readonly config: Config; readonly joined: ReadonlySet<bigint> }
  | { readonly kind: "refused"; readonly reason: string };

type SingleChange = ConfChangeV2["changes"][number];

export function isJoint(config: Config): boolean {
  return config.outgoing.size > 0;
}

export function isMember(config: Config, id: bigint): boolean {
  return config.incoming.has(id) || config.outgoing.has(id) || config.learners.has(id);
}

export function isVoter(config: Config, id: bigint): boolean {
  return config.incoming.has(id) || config.outgoing.has(id);
}

/** All members in ascending order, each once. */
export function memberIds(config: Config): bigint[] {
  const ids = new Set<bigint>([...config.incoming, ...config.outgoing, ...config.learners]);
  return sortedIds(ids);
}

export function sortedIds(ids: Iterable<bigint>): bigint[] {
  return [...ids].sort((a, b) => (a < b ? -1 : a > b ? 1 : 0));
}

/** Converts a V1 change to the equivalent V2 change. */
export function asConfChangeV2(change: ConfChange): ConfChangeV2 {
  return {
    transition: ConfChangeTransition.AUTO,
    changes: [{ type: change.type, nodeId: change.nodeId }],
    context: change.context,
  };
}

/** Whether `change` is the empty change that ends a joint configuration. */
export function leavesJoint(change: ConfChangeV2): boolean {
  return change.transition === ConfChangeTransition.AUTO && change.changes.length === 0;
}

/** The configuration after `change`; `config` itself is not touched. Never throws. */
export function applyConfChange(config: Config, change: ConfChangeV2): ConfChangeOutcome {
  if (leavesJoint(change)) return leaveJoint(config);
  const needsJoint = change.transition !== ConfChangeTransition.AUTO || change.changes.length > 1;
  if (!needsJoint) return changeSimply(config, change.changes);
  return enterJoint(config, change.changes, {
    autoLeave: change.transition !== ConfChangeTransition.JOINT_EXPLICIT,
  });
}

/** Changes at most one voter, without a joint configuration. */
export function changeSimply(config: Config, changes: readonly SingleChange[]): ConfChangeOutcome {
  if (isJoint(config)) return refused("can't apply simple config change in joint config");
  const draft = new Draft(config);
  for (const change of changes) draft.apply(change);
  if (draft.incoming.size === 0) return refused("removed all voters");
  let differences = 0;
  for (const id of draft.incoming) if (!config.incoming.has(id)) differences += 1;
  for (const id of config.incoming) if (!draft.incoming.has(id)) differences += 1;
  if (differences > 1) return refused("more than one voter changed without entering joint config");
  return draft.finish(false);
}

/**
 * Enters a joint configuration. The current voters become the outgoing voter set, and `changes` are
 * applied to the incoming set.
 */
export function enterJoint(
  config: Config,
  changes: readonly SingleChange[],
  options: { readonly autoLeave: boolean },
): ConfChangeOutcome {
  if (isJoint(config)) return refused("config is already joint");
  if (config.incoming.size === 0) return refused("can't make a zero-voter config joint");
  const draft = new Draft(config);
  for (const id of config.incoming) draft.outgoing.add(id);
  for (const change of changes) draft.apply(change);
  if (draft.incoming.size === 0) return refused("removed all voters");
  return draft.finish(options.autoLeave);
}

/** Leaves a joint configuration: drops the outgoing voters, and makes `learnersNext` learners. */
export function leaveJoint(config: Config): ConfChangeOutcome {
  if (!isJoint(config)) return refused("can't leave a non-joint config");
  const draft = new Draft(config);
  for (const id of draft.learnersNext) draft.learners.add(id);
  draft.learnersNext.clear();
  draft.outgoing.clear();
  return draft.finish(false);
}

function refused(reason: string): ConfChangeOutcome {
  return { kind: "refused", reason };
}

/** A mutable copy of a configuration, to which changes are applied one by one. */
class Draft {
  readonly incoming: Set<bigint>;
  readonly outgoing: Set<bigint>;
  readonly learners: Set<bigint>;
  readonly learnersNext: Set<bigint>;
  readonly #joined = new Set<bigint>();

  constructor(config: Config) {
    this.incoming = new Set(config.incoming);
    this.outgoing = new Set(config.outgoing);
    this.learners = new Set(config.learners);
    this.learnersNext = new Set(config.learnersNext);
  }

  apply(change: SingleChange): void {
    const id = change.nodeId;
    // Skip a change whose member ID is NONE, which is how the application cancels a change.
    if (id === NONE) return;
    switch (change.type) {
      case ConfChangeType.ADD_NODE:
        this.#join(id);
        this.learners.delete(id);
        this.learnersNext.delete(id);
        this.incoming.add(id);
        return;
      case ConfChangeType.ADD_LEARNER:
        this.#addLearner(id);
        return;
      case ConfChangeType.REMOVE_NODE:
        this.incoming.delete(id);
        this.learners.delete(id);
        this.learnersNext.delete(id);
        return;
      default:
        // Leave the configuration unchanged. UPDATE_NODE only changes a member's addresses, and all
        // members ignore unknown change types.
        return;
    }
  }

  #addLearner(id: bigint): void {
    if (this.learners.has(id)) return;
    this.#join(id);
    this.incoming.delete(id);
    if (this.outgoing.has(id)) this.learnersNext.add(id);
    else this.learners.add(id);
  }

  #join(id: bigint): void {
    if (!this.incoming.has(id) && !this.outgoing.has(id) && !this.learners.has(id)) {
      this.#joined.add(id);
    }
  }

  finish(autoLeave: boolean): ConfChangeOutcome {
    const { incoming, outgoing, learners, learnersNext } = this;
    const config = { incoming, outgoing, learners, learnersNext, autoLeave };
    return { kind: "changed", config, joined: this.#joined };
  }
}

/** The ConfState stored in snapshots, with each list in ascending order. */
export function confStateOf(config: Config): ConfState {
  return {
    voters: sortedIds(config.incoming),
    learners: sortedIds(config.learners),
    votersOutgoing: sortedIds(config.outgoing),
    learnersNext: sortedIds(config.learnersNext),
    autoLeave: config.autoLeave,
  };
}

/** The configuration for a ConfState; undefined if it violates the invariants. */
export function configOf(state: ConfState): Config | undefined {
  const config: Config = {
    incoming: new Set(state.voters),
    outgoing: new Set(state.votersOutgoing),
    learners: new Set(state.learners),
    learnersNext: new Set(state.learnersNext),
    autoLeave: state.autoLeave,
  };
  return isValid(config) ? config : undefined;
}

/** Checks the invariants of Config. */
function isValid(config: Config): boolean {
  if (isMember(config, NONE) || config.learnersNext.has(NONE)) return false;
  for (const id of config.learners) if (isVoter(config, id)) return false;
  for (const id of config.learnersNext) {
    if (!config.outgoing.has(id) || config.incoming.has(id)) return false;
  }
  if (isJoint(config)) return config.incoming.size > 0;
  return config.learnersNext.size === 0 && !config.autoLeave;
}
