export { type EmbeddedMember, startEmbedded } from "./embed.ts";
export type { StartMemberOptions } from "./embed-settings.ts";
export type { RunningMember } from "./startup/start-member.ts";
