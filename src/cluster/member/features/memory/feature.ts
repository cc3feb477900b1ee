/**
 * Enforces the member's memory limit. Memory findings come from the `capacity` feature, and the
 * server exports the memory metrics.
 */
import type { Core } from "../../core/core.ts";
import type { Feature } from "../../core/feature.ts";
import { type MemberMemory, MemoryGuard } from "./memory-guard.ts";

/** Opens the memory feature. Without a memory limit, its `service` and `port` are undefined. */
export function openMemory(
  core: Core,
): Feature<MemberMemory | undefined> & { readonly port: MemoryGuard | undefined } {
  const guard = openGuard(core);
  return {
    service: guard,
    stored: undefined,
    port: guard,
    // The runner ticks the memory guard through `port`, so that the guard runs before `repair`.
    tick: undefined,
    storeReplaced: undefined,
    close: undefined,
    findings: undefined,
    metrics: undefined,
  };
}

function openGuard(core: Core): MemoryGuard | undefined {
  const { id, state, cluster, alarms } = core;
  const { memory: budgets } = core.settings;
  const { processMemory } = core.owner;
  if (budgets === undefined || processMemory === undefined) return undefined;
  return new MemoryGuard({
    ...core,
    budgets,
    processMemory,
    stateBytes: () => state.current.stateBytes,
    isCompacting: () => state.current.store.isCompacting,
    onStateFull: (stateBytes) => {
      // Only voters raise NOSPACE: a learner with too little memory must not stop the cluster's
      // writes.
      if (cluster.voters.includes(id)) alarms.noMemory(budgets.state, stateBytes);
    },
  });
}
