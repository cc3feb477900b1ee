/** The holdfastpb.Leadership service, which manages each member's priority for becoming leader. */
import { always, denials, type AuditLineFields, targetField } from "#audit/call-fields";
import type { Presence } from "#scheduler";
import {
  decodeMessage,
  encodeMessage,
  PriorityResponseSchema,
  PrioritySetRequestSchema,
} from "#wire";
import { coldHeader, type RpcContext } from "./context.ts";
import { ROOT_ONLY } from "./policy.ts";
import { asRoot, type Service } from "./service.ts";

export const LEADERSHIP: Service = {
  name: "holdfastpb.Leadership",
  methods: {
    PriorityList: {
      ...ROOT_ONLY,
      handle: asRoot(response),
      audit: denials(),
      gateway: ["leadership/priority/list"],
    },
    PrioritySet: {
      ...ROOT_ONLY,
      handle: asRoot((context, request, _caller, call) => set(context, request, call)),
      audit: always(priorityFields),
      gateway: ["leadership/priority/set"],
    },
    LeaderRelease: {
      ...ROOT_ONLY,
      handle: asRoot((context, _request, _caller, call) => release(context, call)),
      audit: always(),
      gateway: ["leadership/release"],
    },
  },
};

async function set(context: RpcContext, request: Buffer, call: Presence): Promise<Buffer> {
  const { ID, priority, reset } = decodeMessage(PrioritySetRequestSchema, request);
  await context.member.priorities.set(ID, reset ? undefined : priority, call);
  return response(context);
}

function priorityFields(request: Buffer): AuditLineFields {
  const { ID, priority, reset } = decodeMessage(PrioritySetRequestSchema, request);
  return { ...targetField(ID), ...(reset ? { reset } : { priority }) };
}

async function release(context: RpcContext, call: Presence): Promise<Buffer> {
  await context.member.priorities.release(call);
  return response(context);
}

function response(context: RpcContext): Buffer {
  const { priorities, leader } = context.member;
  const members = priorities.list().map(({ id, isOverridden, ...rest }) => {
    return { ID: id, overridden: isOverridden, ...rest };
  });
  const header = coldHeader(context);
  const held = priorities.isHeld;
  return encodeMessage(PriorityResponseSchema, { header, members, leader, held });
}
