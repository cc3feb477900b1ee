/** Opens a member's features. Each receives the core, and any earlier features that it needs. */
import type { Core } from "../core/core.ts";
import type { Feature, Ports } from "../core/feature.ts";
import { openAuth } from "./auth/feature.ts";
import { openCapacity } from "./capacity/feature.ts";
import { openCompaction } from "./compaction/feature.ts";
import { openFiles } from "./files/feature.ts";
import { openFleet } from "./fleet/feature.ts";
import { openLeases } from "./leases/feature.ts";
import { openMemory } from "./memory/feature.ts";
import { openPriorities } from "./priority/feature.ts";
import { openQuotas } from "./quotas/feature.ts";
import { openReplica } from "./replica/feature.ts";
import { openServingReport } from "./serving/feature.ts";

/**
 * Opens all features. Events reach them in the order listed here. The return type is left inferred,
 * because `Services` is derived from it.
 */
export function openFeatures(core: Core) {
  const memory = openMemory(core);
  const leases = openLeases(core);
  const priorities = openPriorities(core);
  const files = openFiles(core);
  const compaction = openCompaction(core);
  const capacity = openCapacity(core, memory.port, () => compaction.service.mode.mode === "space");
  const features = {
    memory,
    leases,
    priorities,
    capacity,
    files,
    auth: openAuth(core),
    quotas: openQuotas(core),
    compaction,
    fleet: openFleet(core, priorities.port, { files: files.service, capacity: capacity.service }),
    replica: openReplica(core),
    servingReport: openServingReport(core),
  } satisfies Record<string, Feature>;
  const ports: Ports = {
    memory: memory.port,
    leases: leases.port,
    leaderChoice: priorities.port,
    files: files.port,
  };
  return { features, ports };
}

type FeatureTable = ReturnType<typeof openFeatures>["features"];

/** What the features offer to the API layer, by their names. */
export type Services = { readonly [Name in keyof FeatureTable]: FeatureTable[Name]["service"] };

export function servicesOf(features: FeatureTable): Services {
  const rows = Object.entries(features).map(([name, { service }]) => [name, service]);
  return Object.fromEntries(rows) as Services;
}
