import { limitArguments, listOf, optionsReader, readFlag, readId, readText } from "./arguments.ts";
import type { Core } from "./core.ts";
import { METHODS } from "./methods.ts";
import { CALL, readWriteOptions, WRITE } from "./option-rules.ts";
import type { CallOptions, MemberAddResponse, MemberListResponse, WriteOptions } from "./types.ts";

/** Options of {@link Cluster.memberList}. */
export interface MemberListOptions extends CallOptions {
  /** If false, the member responds from its local state, which may be stale. Default true. */
  readonly linearizable?: boolean | undefined;
}

/** Options of {@link Cluster.memberAdd}. */
export interface MemberAddOptions extends WriteOptions {
  /** Adds the member as a learner. Default false. */
  readonly isLearner?: boolean | undefined;
}

const readList = optionsReader<MemberListOptions>({ linearizable: readFlag, ...CALL });
const readAdd = optionsReader<MemberAddOptions>({ isLearner: readFlag, ...WRITE });
const readUrls = listOf(readText);

/** The cluster membership API. */
export class Cluster {
  readonly #core: Core;

  /** @internal Use `Client.cluster`. */
  constructor(core: Core) {
    this.#core = core;
  }

  /** Lists the members, including learners. */
  async memberList(options?: MemberListOptions): Promise<MemberListResponse> {
    const { linearizable = true, ...call } = readList(options, "cluster.memberList");
    return await this.#core.unary(METHODS.memberList, { linearizable }, call);
  }

  /** Adds a member, which you then start. With `isLearner`, it does not vote until promoted. */
  async memberAdd(
    peerUrls: readonly string[],
    options?: MemberAddOptions,
  ): Promise<MemberAddResponse> {
    const { isLearner = false, ...call } = readAdd(options, "cluster.memberAdd");
    const request = { peerUrls: readUrls(peerUrls, "the peer URLs"), isLearner };
    return await this.#core.unary(METHODS.memberAdd, request, call);
  }

  /** Removes a member from the cluster permanently. */
  async memberRemove(id: bigint, options?: WriteOptions): Promise<MemberListResponse> {
    const call = readWriteOptions(options, "cluster.memberRemove");
    return await this.#core.unary(METHODS.memberRemove, { id: readId(id, "the member") }, call);
  }

  /** Replaces a member's peer URLs. */
  async memberUpdate(
    id: bigint,
    peerUrls: readonly string[],
    options?: WriteOptions,
  ): Promise<MemberListResponse> {
    const call = readWriteOptions(options, "cluster.memberUpdate");
    const request = { id: readId(id, "the member"), peerUrls: readUrls(peerUrls, "the peer URLs") };
    return await this.#core.unary(METHODS.memberUpdate, request, call);
  }

  /** Makes a learner that has caught up a voting member. */
  async memberPromote(id: bigint, options?: WriteOptions): Promise<MemberListResponse> {
    const call = readWriteOptions(options, "cluster.memberPromote");
    return await this.#core.unary(METHODS.memberPromote, { id: readId(id, "the member") }, call);
  }
}

limitArguments("cluster", Cluster.prototype);
