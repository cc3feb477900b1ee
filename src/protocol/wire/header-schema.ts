import { message } from "./schema.ts";

/** The header of every response, for the schema-driven codec. */
export const ResponseHeaderSchema = message("etcdserverpb.ResponseHeader", {
  clusterId: [1, "uint64"],
  memberId: [2, "uint64"],
  revision: [3, "int64"],
  raftTerm: [4, "uint64"],
});
