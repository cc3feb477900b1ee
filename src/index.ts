/**
 * Holdfast inside another program:
 *
 *     import { startMember } from "holdfast";
 *     const member = await startMember({ dataDirectory: "./data" });
 *     const client = await member.connect(); // or any etcd client, at member.clientUrls
 *     await member.close();
 */
import "#host/require-node";

export {
  type EmbeddedMember,
  type RunningMember,
  startEmbedded as startMember,
  type StartMemberOptions,
} from "#server";
export type { LogFields, Logger, LogLevel } from "#io";
