/**
 * Writes an audit line for each change when it is applied, so the log is accurate even if the
 * client got a timeout. Every member records every change, but only the member that proposed it
 * knows the client's address.
 */
import { ROOT } from "#auth";
import { IdTable } from "#base";
import { clip, type AuditLineFields, idText } from "#feature";
import type { PeerInfo } from "#io";
import type {
  AppliedEntry,
  ChangeObserver,
  ClusterMember,
  Member,
  MembershipEffect,
} from "#member";
import type { RaftRequest } from "#wire";
import type { AuditLog } from "./audit-log.ts";
import { isDenial } from "./denials.ts";
import { entryFields, failureOf } from "./entry-fields.ts";
import { clientFields, peerUrlsField } from "./fields.ts";

/**
 * The most pending proposals that are remembered. A proposal that Raft loses is never applied, so
 * without a limit it would stay in memory forever.
 */
const PROPOSALS_KEPT = 50_000;

const MEMBERSHIP = {
  added: "MemberAdded",
  promoted: "MemberPromoted",
  updated: "MemberUpdated",
  removed: "MemberRemoved",
} as const;

interface Proposed {
  readonly sequence: number;
  /** The client that sent the request. Undefined if the member proposed the entry for itself. */
  readonly peer: PeerInfo | undefined;
}

export type RecordedMember = Pick<Member, "id" | "currentRevision"> & {
  readonly auth: { readonly store: { readonly isEnabled: boolean } };
  members(): readonly Pick<ClusterMember, "id" | "name">[];
};

export class ChangeRecorder implements ChangeObserver {
  readonly #log: Pick<AuditLog, "write">;
  readonly #member: RecordedMember;
  readonly #ownPrefix: number;
  readonly #proposed = new IdTable<Proposed>();

  constructor(log: Pick<AuditLog, "write">, member: RecordedMember) {
    this.#log = log;
    this.#member = member;
    this.#ownPrefix = prefixOf(member.id);
  }

  proposed(sequence: number, peer: PeerInfo | undefined): void {
    this.#proposed.set(sequence, { sequence, peer });
    if (this.#proposed.size < 2 * PROPOSALS_KEPT) return;
    for (const lost of this.#proposed.select((it) => it.sequence <= sequence - PROPOSALS_KEPT)) {
      this.#proposed.delete(lost.sequence);
    }
  }

  applied(entry: AppliedEntry): void {
    const { request, index } = entry;
    const proposed = this.#take(request);
    const error = failureOf(entry);
    // Skip denials: audit.ts records them, with a rate limit, when the call ends.
    if (error !== undefined && isDenial(error)) return;
    // A request that had no effect is recorded only by the member that received it.
    if (proposed?.peer === undefined && (error !== undefined || changesNothing(entry))) return;
    const fields = entryFields(entry);
    if (fields === undefined) return;
    const isExpiry = fields.operation === "LeaseRevoke" && proposed && proposed.peer === undefined;
    const what = isExpiry ? { ...fields, operation: "LeaseExpire" } : fields;
    this.#log.write(this.#whoOf(request, proposed), what, {
      revision: request.operation.kind === "v2" ? undefined : this.#member.currentRevision,
      index,
      result: error === undefined ? "ok" : "failed",
      error: clip(error),
    });
  }

  membershipChanged(effect: MembershipEffect): void {
    const isRemoval = effect.kind === "removed";
    this.#log.write({
      operation: MEMBERSHIP[effect.kind],
      targetMember: idText(isRemoval ? effect.id : effect.member.id),
      ...(isRemoval ? undefined : peerUrlsField(effect.member.peerUrls)),
      revision: this.#member.currentRevision,
      result: "ok",
    });
  }

  storeReplaced(): void {
    this.#log.write({ operation: "StoreReplaced", revision: this.#member.currentRevision });
  }

  #take({ header }: RaftRequest): Proposed | undefined {
    if (header.memberPrefix !== this.#ownPrefix) return undefined;
    const proposed = this.#proposed.get(header.sequence);
    if (proposed !== undefined) this.#proposed.delete(header.sequence);
    return proposed;
  }

  #whoOf({ header, operation }: RaftRequest, proposed: Proposed | undefined): AuditLineFields {
    // Omit the user while authentication is off, because the name in the entry is then unverified.
    const isDisabling = operation.kind === "auth" && operation.auth.type === "disable";
    const user = this.#member.auth.store.isEnabled || isDisabling ? header.username : undefined;
    if (proposed?.peer) return clientFields(user, proposed.peer);
    if (proposed !== undefined) return { internal: true };
    // The leader expires leases as root. Other members cannot tell an expiry from a revocation by
    // the real root user, so they omit the user.
    const isAmbiguous = operation.kind === "leaseRevoke" && user === ROOT;
    const via = this.#member.members().find(({ id }) => prefixOf(id) === header.memberPrefix);
    return { user: isAmbiguous ? undefined : clip(user), via: clip(via?.name) };
  }
}

/**
 * Returns the low 16 bits of a member's ID. They start the ID of every request that it proposes.
 */
function prefixOf(id: bigint): number {
  return Number(id & 0xffffn);
}

function changesNothing({ request: { operation }, changes }: AppliedEntry): boolean {
  return changes === undefined && (operation.kind === "txn" || operation.kind === "deleteRange");
}
