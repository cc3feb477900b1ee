export type { StartMode, BootstrapMember } from "./startup/start-mode.ts";
export { checkDowngrade, parseDowngradeTarget } from "./cluster/cluster-version.ts";
export { openMember, type OpenMemberOptions } from "./startup/open-member.ts";
export { checkPeerUrls } from "./cluster/peer-urls.ts";
export type { RaftMember } from "./raft-member.ts";
export type { MemberSettings, Retention } from "./settings.ts";
export type * from "./types.ts";
export type { AuthSettings } from "./auth/auth-service.ts";
