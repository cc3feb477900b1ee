/** etcdserverpb.Cluster: lists and changes the membership. */
import { always, denials, peerUrlsField, targetField } from "#audit/call-fields";
import { errors } from "#errors";
import type { ServerStream } from "#grpc";
import { checkPeerUrls, type ClusterMember, type MembershipChange } from "#member";
import {
  decodeMessage,
  encodeMessage,
  MemberAddRequestSchema,
  MemberAddResponseSchema,
  MemberListRequestSchema,
  MemberListResponseSchema,
  MemberPromoteRequestSchema,
  MemberPromoteResponseSchema,
  MemberRemoveRequestSchema,
  MemberRemoveResponseSchema,
  MemberUpdateRequestSchema,
  MemberUpdateResponseSchema,
} from "#wire";
import { tokenOf } from "./access.ts";
import { afterReadIndex, answering, coldHeader, type RpcContext } from "./context.ts";
import { failCall } from "./status.ts";
import { ROOT_ONLY } from "./policy.ts";
import { confirmingRoot, type Service } from "./service.ts";

/** These methods are served under a CORRUPT alarm too, so that a corrupt member can be removed. */
const POLICY = { ...ROOT_ONLY, inQuarantine: "served" } as const;

export const CLUSTER: Service = {
  name: "etcdserverpb.Cluster",
  methods: {
    MemberAdd: {
      ...POLICY,
      handle: memberAdd,
      audit: always((bytes) => {
        const { peerURLs, isLearner } = decodeMessage(MemberAddRequestSchema, bytes);
        return { ...peerUrlsField(peerURLs), isLearner };
      }),
      gateway: ["cluster/member/add"],
    },
    MemberRemove: {
      ...POLICY,
      handle: memberRemove,
      audit: always((bytes) => targetField(decodeMessage(MemberRemoveRequestSchema, bytes).ID)),
      gateway: ["cluster/member/remove"],
    },
    MemberUpdate: {
      ...POLICY,
      handle: confirmingRoot(memberUpdate),
      audit: always((bytes) => {
        const { ID, peerURLs } = decodeMessage(MemberUpdateRequestSchema, bytes);
        return { ...targetField(ID), ...peerUrlsField(peerURLs) };
      }),
      gateway: ["cluster/member/update"],
    },
    MemberPromote: {
      ...POLICY,
      handle: confirmingRoot(memberPromote),
      audit: always((bytes) => targetField(decodeMessage(MemberPromoteRequestSchema, bytes).ID)),
      gateway: ["cluster/member/promote"],
    },
    MemberList: {
      ...POLICY,
      caller: "user",
      scope: (bytes) =>
        decodeMessage(MemberListRequestSchema, bytes).linearizable ? "read" : "member",
      handle: memberList,
      audit: denials(),
      gateway: ["cluster/member/list"],
    },
  },
};

function memberAdd(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const { peerURLs, isLearner } = decodeMessage(MemberAddRequestSchema, bytes);
  const { cluster } = context.member;
  // Make the strict checks first too: without a quorum, the ReadIndex round would only time out.
  const refusal = checkPeerUrls(peerURLs) ?? cluster.refusalToAdd(isLearner);
  if (refusal !== undefined) return failCall(call, refusal);
  const encode = ({ member, members }: MembershipChange) => {
    // The new member may have been removed again already.
    if (member === undefined) throw errors.MemberNotFound;
    return encodeMessage(MemberAddResponseSchema, {
      header: clusterHeader(context),
      member: memberInit(member),
      members: members.map(memberInit),
    });
  };
  const add = (): void => cluster.add(peerURLs, isLearner, answer(context, call, encode));
  confirmingRoot(add)(context, call, bytes);
}

function memberRemove(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const { ID } = decodeMessage(MemberRemoveRequestSchema, bytes);
  const { cluster } = context.member;
  const refusal = cluster.refusalToRemove(ID);
  if (refusal !== undefined) return failCall(call, refusal);
  const encode = (change: MembershipChange) =>
    encodeMessage(MemberRemoveResponseSchema, listInit(context, change));
  confirmingRoot(() => cluster.remove(ID, answer(context, call, encode)))(context, call, bytes);
}

/**
 * Updates a member's peer URLs. They are validated as for a new member, because invalid URLs would
 * be replicated to every peer (CL-06, DV-02).
 */
function memberUpdate(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const { ID, peerURLs } = decodeMessage(MemberUpdateRequestSchema, bytes);
  const refusal = checkPeerUrls(peerURLs);
  if (refusal !== undefined) return failCall(call, refusal);
  const encode = (change: MembershipChange) =>
    encodeMessage(MemberUpdateResponseSchema, listInit(context, change));
  context.member.cluster.update(ID, peerURLs, answer(context, call, encode));
}

function memberPromote(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const { ID } = decodeMessage(MemberPromoteRequestSchema, bytes);
  const encode = (change: MembershipChange) =>
    encodeMessage(MemberPromoteResponseSchema, listInit(context, change));
  context.member.cluster.promote(ID, answer(context, call, encode), tokenOf(call));
}

function answer(
  context: RpcContext,
  call: ServerStream,
  encode: (change: MembershipChange) => Buffer,
) {
  return answering(context, call, (change: MembershipChange) => call.respond(encode(change)));
}

function memberList(context: RpcContext, call: ServerStream, bytes: Buffer): void {
  const { member } = context;
  const list = () => {
    context.access.requireUser(call);
    const change = { member: undefined, members: member.members() };
    call.respond(encodeMessage(MemberListResponseSchema, listInit(context, change)));
  };
  if (!decodeMessage(MemberListRequestSchema, bytes).linearizable) return list();
  afterReadIndex(context, call, list);
}

/** The header of a Cluster response. Its revision is always 0 (FR-27, CL-11). */
function clusterHeader(context: RpcContext) {
  return { ...coldHeader(context), revision: 0n };
}

function listInit(context: RpcContext, { members }: MembershipChange) {
  return { header: clusterHeader(context), members: members.map(memberInit) };
}

function memberInit(member: ClusterMember) {
  return {
    ID: member.id,
    name: member.name,
    peerURLs: [...member.peerUrls],
    clientURLs: [...member.clientUrls],
    isLearner: member.isLearner,
  };
}
