/** Caches the encoded header of watch responses, so that all watchers of a revision share it. */
import { ByteWriter } from "#base";
import type { Member } from "#member";
import { encodeHeaderField } from "#wire";
import { headerOf, leaderIdOf } from "./context.ts";

export class HeaderCache {
  readonly #member: Member;
  readonly #writer = new ByteWriter(64);
  #field: Buffer = Buffer.alloc(0);
  #revision = -1;
  #raftTerm = -1;
  #leaderId = 0n;

  constructor(member: Member) {
    this.#member = member;
  }

  /** The encoded header field (tag, length, header) for `revision`. Valid until the next call. */
  at(revision: number): Buffer {
    const { raftTerm } = this.#member;
    const leaderId = leaderIdOf(this.#member);
    if (revision !== this.#revision || raftTerm !== this.#raftTerm || leaderId !== this.#leaderId) {
      this.#writer.reset();
      encodeHeaderField(this.#writer, headerOf(this.#member, revision));
      this.#field = this.#writer.view();
      this.#revision = revision;
      this.#raftTerm = raftTerm;
      this.#leaderId = leaderId;
    }
    return this.#field;
  }
}
