export { ClientMemory, type Holding } from "./client-memory.ts";
export { FairQueue } from "./fair-queue.ts";
export { MaintenancePacer, type PacedTask, type PacerMetrics } from "./maintenance-pacer.ts";
export { hasGone, type Presence } from "./presence.ts";
export {
  internalRequester,
  isInternal,
  Lane,
  laneOf,
  type Requester,
  requesterOf,
} from "./requester.ts";
export { type Job, Scheduler } from "./scheduler.ts";
