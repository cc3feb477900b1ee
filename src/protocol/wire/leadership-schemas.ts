/** Schemas of the Leadership service's messages. Names and numbers match proto/. */
import { ResponseHeaderSchema } from "./header-schema.ts";
import { message } from "./schema.ts";

export const PrioritySetRequestSchema = message("holdfastpb.PrioritySetRequest", {
  ID: [1, "uint64"],
  priority: [2, "uint32"],
  reset: [3, "bool"],
});

const MemberPrioritySchema = message("holdfastpb.MemberPriority", {
  ID: [1, "uint64"],
  name: [2, "string"],
  priority: [3, "uint32"],
  flag: [4, "uint32"],
  overridden: [5, "bool"],
});

export const PriorityResponseSchema = message("holdfastpb.PriorityResponse", {
  header: [1, ResponseHeaderSchema],
  members: [2, MemberPrioritySchema, "list"],
  leader: [3, "uint64"],
  held: [4, "bool"],
});
