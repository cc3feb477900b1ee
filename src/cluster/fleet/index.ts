export { Agent } from "./agent.ts";
export { clientRoutes, fleetMetrics, serveCommand } from "./client-api.ts";
export { LocalMember } from "./local-member.ts";
export { survivorZones, voterZonesNotes } from "./survivor-zones.ts";
export { usedMachineId } from "./host/storage.ts";
export { httpTransport, peerRoutes } from "./peer-api.ts";
export { type FleetCommand, SIZE_MAX } from "./plan/commands.ts";
export {
  type FoundBackups,
  type AgentSettings,
  type HostedMember,
  type JoinTarget,
  type MemberHost,
  NothingToResume,
  RestoreWithdrawn,
  type Start,
} from "./ports.ts";
export { hasLaterWrites } from "./host/newest-backups.ts";
export { recordAfterDisaster } from "./record.ts";
export type { HostBackups } from "./report.ts";
export { standbyRoutes } from "./standby-routes.ts";
export type { FleetStatus, HostStatus } from "./status.ts";
