import type { Core } from "./core.ts";
import { METHODS } from "./methods.ts";
import { MEMBER_ADD, MEMBER_LIST } from "./option-rules.ts";
import type { CallOptions, MemberAddResponse, MemberListResponse } from "./types.ts";

/** Options of {@link Cluster.memberList}. */
export interface MemberListOptions extends CallOptions {
  /** If false, the member responds from its local state, which may be stale. Default true. */
  readonly linearizable?: boolean | undefined;
}

/** The cluster membership API. */
export class Cluster {
  readonly #core: Core;

  /** @internal Use `Client.cluster`. */
  constructor(core: Core) {
    this.#core = core;
  }

  /** Lists the members, including learners. */
  memberList(options: MemberListOptions = {}): Promise<MemberListResponse> {
    const linearizable = options.linearizable ?? true;
    return this.#core.unary(METHODS.memberList, { linearizable }, options, MEMBER_LIST);
  }

  /** Adds a member, which you then start. With `isLearner`, it does not vote until promoted. */
  memberAdd(
    peerUrls: readonly string[],
    options: CallOptions & {
      /** Adds the member as a learner. Default false. */
      readonly isLearner?: boolean | undefined;
    } = {},
  ): Promise<MemberAddResponse> {
    const isLearner = options.isLearner ?? false;
    return this.#core.unary(METHODS.memberAdd, { peerUrls, isLearner }, options, MEMBER_ADD);
  }

  /** Removes a member from the cluster permanently. */
  memberRemove(id: bigint, options: CallOptions = {}): Promise<MemberListResponse> {
    return this.#core.unary(METHODS.memberRemove, { id }, options);
  }

  /** Replaces a member's peer URLs. */
  memberUpdate(
    id: bigint,
    peerUrls: readonly string[],
    options: CallOptions = {},
  ): Promise<MemberListResponse> {
    return this.#core.unary(METHODS.memberUpdate, { id, peerUrls }, options);
  }

  /** Makes a learner that has caught up a voting member. */
  memberPromote(id: bigint, options: CallOptions = {}): Promise<MemberListResponse> {
    return this.#core.unary(METHODS.memberPromote, { id }, options);
  }
}
