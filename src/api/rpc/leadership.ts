/** holdfastpb.Leadership: leader priorities. With authentication on, every method needs root. */
import type { Method } from "#grpc";
import {
  decodeMessage,
  encodeMessage,
  PriorityResponseSchema,
  PrioritySetRequestSchema,
} from "#wire";
import { coldHeader, type RpcContext } from "./context.ts";
import { rootMethod } from "./root-method.ts";

export function leadershipMethods(context: RpcContext): [string, Method][] {
  const { member } = context;
  const unary = (name: string, change?: (request: Buffer) => Promise<void>): [string, Method] => [
    `/holdfastpb.Leadership/${name}`,
    rootMethod(context, async (request) => {
      await change?.(request);
      return response(context);
    }),
  ];
  return [
    unary("PriorityList"),
    unary("PrioritySet", (request) => {
      const { ID, priority, reset } = decodeMessage(PrioritySetRequestSchema, request);
      return member.priorities.set(ID, reset ? undefined : priority);
    }),
    unary("LeaderRelease", () => member.priorities.release()),
  ];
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
