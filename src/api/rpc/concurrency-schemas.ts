/** Schemas of the Lock and Election services' messages. Names and numbers match proto/. */
import { message, ResponseHeaderSchema } from "#wire";

export const LockRequestSchema = message("v3lockpb.LockRequest", {
  name: [1, "bytes"],
  lease: [2, "int64"],
});

export const LockResponseSchema = message("v3lockpb.LockResponse", {
  header: [1, ResponseHeaderSchema],
  key: [2, "bytes"],
});

export const UnlockRequestSchema = message("v3lockpb.UnlockRequest", {
  key: [1, "bytes"],
});

/** Also the layout of ProclaimResponse and ResignResponse. */
export const UnlockResponseSchema = message("v3lockpb.UnlockResponse", {
  header: [1, ResponseHeaderSchema],
});

const LeaderKeySchema = message("v3electionpb.LeaderKey", {
  name: [1, "bytes"],
  key: [2, "bytes"],
  rev: [3, "int64"],
  lease: [4, "int64"],
});

export const CampaignRequestSchema = message("v3electionpb.CampaignRequest", {
  name: [1, "bytes"],
  lease: [2, "int64"],
  value: [3, "bytes"],
});

export const CampaignResponseSchema = message("v3electionpb.CampaignResponse", {
  header: [1, ResponseHeaderSchema],
  leader: [2, LeaderKeySchema],
});

export const ProclaimRequestSchema = message("v3electionpb.ProclaimRequest", {
  leader: [1, LeaderKeySchema],
  value: [2, "bytes"],
});

export const ResignRequestSchema = message("v3electionpb.ResignRequest", {
  leader: [1, LeaderKeySchema],
});

export const LeaderRequestSchema = message("v3electionpb.LeaderRequest", {
  name: [1, "bytes"],
});

export const KeyValueSchema = message("mvccpb.KeyValue", {
  key: [1, "bytes"],
  createRevision: [2, "int64"],
  modRevision: [3, "int64"],
  version: [4, "int64"],
  value: [5, "bytes"],
  lease: [6, "int64"],
});

export const LeaderResponseSchema = message("v3electionpb.LeaderResponse", {
  header: [1, ResponseHeaderSchema],
  kv: [2, KeyValueSchema],
});
