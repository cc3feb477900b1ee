/**
 * Membership change rules: builds proposals, validates committed changes, and applies them to the
 * member table, which is the only side effect.
 *
 * Conflicts with existing members are checked at apply time, identically on every member, because
 * the proposer's table may be stale.
 */
import { successorId } from "#alarm";
import { decodeMemberRecord, encodeMemberRecord, type MemberRecord } from "#apply";
import { sharesUrl, unlessMalformed } from "#base";
import { deriveMemberId } from "#datadir";
import { type EtcdError, errors } from "#errors";
import { APPEND_THREAD, APPLY_THREAD, NONE } from "#raft";
import type { Digests } from "#io";
import { type ConfChange, ConfChangeType, decodeConfChange } from "#wire";
import type { MembershipEffect } from "../common/change-observer.ts";
import { parsePeerUrls } from "./peer-urls.ts";

/** The default limit on learners. A membership change may specify a different limit (CL-03). */
const LEARNERS_MAX = 1;
/** ID 0, and the IDs that Raft reserves for a member's local storage threads. */
const RESERVED_IDS: ReadonlySet<bigint> = new Set([NONE, APPEND_THREAD, APPLY_THREAD]);
const EMPTY = Buffer.alloc(0);

/** The member table. `Machine` implements it. */
export interface MembershipView {
  members(): readonly MemberRecord[];
  isRemovedMember(id: bigint): boolean;
}

export interface MembershipTable extends MembershipView {
  putMember(member: MemberRecord): void;
  removeMember(id: bigint, isForced: boolean): void;
}

export interface AddPlan {
  /** Matches the applied change to the waiting request. */
  readonly requestId: bigint;
  readonly peerUrls: readonly string[];
  readonly isLearner: boolean;
  /** Unix time, which makes the member ID unique even if the URLs were used before (ID-01). */
  readonly unixSeconds: number;
  /** The proposer's --max-learners, carried in the change so that all members apply one limit. */
  readonly learnersMax: number;
  /** The ID of the lost member that the new one replaces. */
  readonly replaces?: bigint | undefined;
}

/** Builds the ConfChange that adds a member, whose new ID is the change's `nodeId` (CL-01). */
export function planAdd(plan: AddPlan, digests: Digests): ConfChange | EtcdError {
  const peerUrls = parsePeerUrls(plan.peerUrls);
  if (!Array.isArray(peerUrls)) return peerUrls;
  peerUrls.sort();
  const { isLearner, learnersMax, replaces } = plan;
  const derived = deriveMemberId(peerUrls, String(Math.floor(plan.unixSeconds)), digests);
  const id = replaces === undefined ? derived : successorId(replaces, derived);
  const record = { id, peerUrls, isLearner, name: "", clientUrls: [] };
  const hasCustomLimit = isLearner && learnersMax !== LEARNERS_MAX;
  const text = encodeMemberRecord(record);
  return {
    id: plan.requestId,
    type: isLearner ? ConfChangeType.ADD_LEARNER : ConfChangeType.ADD_NODE,
    nodeId: id,
    context: Buffer.from(
      hasCustomLimit ? `${text.slice(0, -1)},"maxLearners":${learnersMax}}` : text,
    ),
  };
}

export function planRemove(requestId: bigint, id: bigint): ConfChange {
  return { id: requestId, type: ConfChangeType.REMOVE_NODE, nodeId: id, context: EMPTY };
}

/** Builds the ConfChange that replaces a member's peer URLs, which must be valid (CL-06). */
export function planUpdate(
  requestId: bigint,
  id: bigint,
  urls: readonly string[],
): ConfChange | EtcdError {
  const peerUrls = parsePeerUrls(urls);
  if (!Array.isArray(peerUrls)) return peerUrls;
  const record = { id, peerUrls, isLearner: false, name: "", clientUrls: [] };
  return {
    id: requestId,
    type: ConfChangeType.UPDATE_NODE,
    nodeId: id,
    context: Buffer.from(encodeMemberRecord(record)),
  };
}

/** Builds the ConfChange that promotes a learner, which must have caught up (CL-08). */
export function planPromote(requestId: bigint, id: bigint): ConfChange {
  return {
    id: requestId,
    type: ConfChangeType.ADD_NODE,
    nodeId: id,
    context: Buffer.from(`{"id":${id},"peerURLs":null,"isPromote":true}`),
  };
}

/** The entry that adds a bootstrap member (RA-06). It has no request ID. */
export function planBootstrapMember(record: MemberRecord): ConfChange {
  return {
    id: 0n,
    type: ConfChangeType.ADD_NODE,
    nodeId: record.id,
    context: Buffer.from(encodeMemberRecord(record)),
  };
}

/**
 * Why a committed change must be rejected (CL-03, CL-04, CL-12); undefined if it is valid. Depends
 * only on the change and the table.
 */
export function validateConfChange(
  change: ConfChange,
  table: MembershipView,
): EtcdError | undefined {
  if (RESERVED_IDS.has(change.nodeId)) return errors.MemberNotFound;
  if (table.isRemovedMember(change.nodeId)) return errors.MemberNotFound;
  const members = table.members();
  const target = members.find(({ id }) => id === change.nodeId);
  switch (change.type) {
    case ConfChangeType.ADD_NODE:
    case ConfChangeType.ADD_LEARNER:
      return validateAdd(change, members, target);
    case ConfChangeType.REMOVE_NODE:
      if (target === undefined) return errors.MemberNotFound;
      // Without --strict-reconfig-check, removing the last voter can be proposed: reject it here.
      return isOnlyVoter(target, members) ? errors.MemberNotEnoughStarted : undefined;
    case ConfChangeType.UPDATE_NODE: {
      if (target === undefined) return errors.MemberNotFound;
      const context = readContext(change);
      if (context === undefined) return errors.MemberBadURLs;
      return checkUrlsFree(context.record, members);
    }
    default:
      return errors.NotCapable;
  }
}

function validateAdd(
  change: ConfChange,
  members: readonly MemberRecord[],
  target: MemberRecord | undefined,
): EtcdError | undefined {
  const context = readContext(change);
  if (context === undefined) return errors.MemberBadURLs;
  if (context.isPromote) {
    if (target === undefined) return errors.MemberNotFound;
    const isPromotion = target.isLearner && change.type === ConfChangeType.ADD_NODE;
    return isPromotion ? undefined : errors.MemberNotLearner;
  }
  if (target !== undefined) return errors.MemberExist;
  const taken = checkUrlsFree(context.record, members);
  if (taken !== undefined || change.type === ConfChangeType.ADD_NODE) return taken;
  const learners = members.filter(({ isLearner }) => isLearner).length;
  return learners + 1 > context.learnersMax ? errors.TooManyLearners : undefined;
}

function isOnlyVoter(target: MemberRecord, members: readonly MemberRecord[]): boolean {
  return !target.isLearner && members.every((member) => member.isLearner || member === target);
}

function checkUrlsFree(
  record: MemberRecord,
  members: readonly MemberRecord[],
): EtcdError | undefined {
  const isTaken = members.some(
    ({ id, peerUrls }) => id !== record.id && sharesUrl(peerUrls, record.peerUrls),
  );
  return isTaken ? errors.PeerURLExist : undefined;
}

interface ChangeContext {
  readonly record: MemberRecord;
  readonly isPromote: boolean;
  readonly learnersMax: number;
}

/**
 * Decodes the member record in a change's context. Returns undefined if the record is invalid or
 * has a different member ID.
 */
function readContext(change: ConfChange): ChangeContext | undefined {
  const text = change.context.toString("utf8");
  const record = decodeMemberRecord(text);
  if (record === undefined || record.id !== change.nodeId) return undefined;
  const fields = JSON.parse(text) as Readonly<Record<string, unknown>>;
  const given = fields["maxLearners"];
  const learnersMax = typeof given === "number" && given >= 0 ? given : LEARNERS_MAX;
  return { record, isPromote: fields["isPromote"] === true, learnersMax };
}

/** Applies a change that passed `validateConfChange` to the table. */
export function applyConfChange(change: ConfChange, table: MembershipTable): MembershipEffect {
  const id = change.nodeId;
  if (change.type === ConfChangeType.REMOVE_NODE) {
    // Only the removals that --force-new-cluster appends have no request ID, here as in etcd.
    table.removeMember(id, change.id === 0n);
    return { kind: "removed", id };
  }
  const context = readContext(change);
  if (context === undefined) throw new Error("membership: the change was not validated");
  const present = table.members().find((member) => member.id === id);
  const { kind, member } = changedMember(change, context, present);
  table.putMember(member);
  return { kind, member };
}

function changedMember(
  change: ConfChange,
  { record, isPromote }: ChangeContext,
  present: MemberRecord | undefined,
): { kind: "added" | "promoted" | "updated"; member: MemberRecord } {
  if (present !== undefined && change.type === ConfChangeType.UPDATE_NODE) {
    return { kind: "updated", member: { ...present, peerUrls: record.peerUrls } };
  }
  if (present !== undefined && isPromote) {
    return { kind: "promoted", member: { ...present, isLearner: false } };
  }
  const isLearner = change.type === ConfChangeType.ADD_LEARNER;
  return { kind: "added", member: { ...record, isLearner } };
}

/** The result of applying a CONF_CHANGE entry to the table. */
export type ConfChangeOutcome =
  | {
      readonly kind: "applied";
      readonly change: ConfChange;
      readonly effect: MembershipEffect;
    }
  /** `change` is a no-op with node ID 0, which must still be passed to Raft (CL-12). */
  | { readonly kind: "refused"; readonly change: ConfChange; readonly error: EtcdError };

/**
 * Decodes, validates and applies the data of a CONF_CHANGE entry. The caller advances the machine
 * past the entry and passes `change` to Raft. Never throws for an entry's content.
 */
export function applyConfChangeEntry(data: Buffer, table: MembershipTable): ConfChangeOutcome {
  const change = unlessMalformed(() => decodeConfChange(data));
  const error = change === undefined ? errors.NotCapable : validateConfChange(change, table);
  if (change === undefined || error !== undefined) {
    const { id = 0n } = change ?? {};
    const noOp = { id, type: ConfChangeType.ADD_NODE, nodeId: 0n, context: EMPTY };
    return { kind: "refused", change: noOp, error: error ?? errors.NotCapable };
  }
  return { kind: "applied", change, effect: applyConfChange(change, table) };
}
