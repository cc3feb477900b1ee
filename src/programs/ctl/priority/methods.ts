/** The Leadership service's methods. Each response includes its raw bytes, for `-w protobuf`. */
import type { UnaryMethod } from "#client";
import {
  decodeHeaderOf,
  decodeMessage,
  encodeMessage,
  type MessageShape,
  PriorityResponseSchema,
  PrioritySetRequestSchema,
} from "#wire";
import type { Answer } from "#auth-methods";

type Change = MessageShape<typeof PrioritySetRequestSchema.fields>;
export type PrioritiesAnswer = Answer &
  Omit<MessageShape<typeof PriorityResponseSchema.fields>, "header">;

function decode(bytes: Buffer): PrioritiesAnswer {
  return { ...decodeMessage(PriorityResponseSchema, bytes), header: decodeHeaderOf(bytes), bytes };
}

export const PRIORITY_LIST: UnaryMethod<undefined, PrioritiesAnswer> = {
  path: "/holdfastpb.Leadership/PriorityList",
  repeat: "read",
  encode: () => Buffer.alloc(0),
  decode,
};

export const PRIORITY_SET: UnaryMethod<Change, PrioritiesAnswer> = {
  path: "/holdfastpb.Leadership/PrioritySet",
  repeat: "write",
  encode: (change) => encodeMessage(PrioritySetRequestSchema, change),
  decode,
};

export const LEADER_RELEASE: UnaryMethod<undefined, PrioritiesAnswer> = {
  ...PRIORITY_LIST,
  path: "/holdfastpb.Leadership/LeaderRelease",
  repeat: "write",
};
