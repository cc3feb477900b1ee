/** Leases: renewal and expiry. Grants and revocations are replicated state, in state/lease. */
import { STORED_FEATURES } from "#apply";
import { exponentialBounds, Histogram } from "#base";
import { counter, histogramOf } from "#prometheus";
import { diagnose, type Finding } from "#runbook";
import type { Core } from "../../core/core.ts";
import type { Feature, LeasePort } from "../../core/feature.ts";
import { LeaseService, type MemberLeases } from "./lease-service.ts";
import { RenewalRoutes } from "./renewal-routes.ts";
import { type LateTick, StallDetector } from "./stall-detector.ts";

/** Thresholds for the `late-heartbeats` finding. Smaller delays occur on any busy host. */
const LATE_HEARTBEATS_MIN = 3;
const LATE_MS_MIN = 3_000;

export function openLeases(core: Core): Feature<MemberLeases> & { readonly port: LeasePort } {
  const { heartbeatMs, electionTimeoutMs } = core.settings;
  const stalls = new StallDetector({
    clock: core.clock,
    heartbeatMs,
    isLeader: () => core.raft.isLeader,
    readIndex: (waiter) => core.barrier.readIndex(waiter),
  });
  const renewHere: LeasePort["renewHere"] = (leaseId, waiter) => leases.renewHere(leaseId, waiter);
  const routes = new RenewalRoutes({ ...core, renewHere });
  const leases = new LeaseService({ ...core, routes, stalls, electionTimeoutMs });
  const granted = new Histogram(exponentialBounds(1, 2, 24));
  let revoked = 0;
  return {
    service: leases,
    stored: STORED_FEATURES.leases,
    port: {
      renewHere,
      timesHere: (leaseId, withKeys, waiter) => leases.timesHere(leaseId, withKeys, waiter),
      receive: (message) => routes.receive(message),
    },
    tick: undefined,
    storeReplaced: undefined,
    close: async (stopped) => {
      leases.close();
      await stopped;
      routes.close();
    },
    findings: { shownTo: "user", list: () => lateHeartbeats(core, stalls.recentlyLate) },
    metrics: () => [
      counter("etcd_debugging_lease_granted_total", "Leases granted.", () => granted.count),
      counter("etcd_debugging_lease_revoked_total", "Leases revoked.", () => revoked),
      histogramOf("etcd_debugging_lease_ttl_total", "TTLs of granted leases, in seconds.", granted),
      counter("etcd_debugging_lease_renewed_total", "Leases renewed.", () => leases.stats.renewed),
      counter(
        "etcd_debugging_server_lease_expired_total",
        "Leases that expired.",
        () => leases.stats.expired,
      ),
      counter(
        "etcd_server_heartbeat_send_failures_total",
        "Heartbeats that were sent late.",
        () => stalls.lateTicks,
      ),
    ],
    heartbeat: () => {
      stalls.ticked();
      routes.heartbeat();
    },
    applied: ({ operation }) => {
      if (operation.kind === "leaseGrant") granted.observe(operation.leaseGrant.ttlSeconds);
      else if (operation.kind === "leaseRevoke") revoked += 1;
    },
  };
}

function lateHeartbeats({ cluster, owner }: Core, late: readonly LateTick[]): Finding[] {
  const lateMs = late.reduce((sum, { byMs }) => sum + byMs, 0);
  const isStarved = late.length >= LATE_HEARTBEATS_MIN && lateMs >= LATE_MS_MIN;
  // A single voter sends no heartbeats.
  if (!isStarved || cluster.voters.length < 2) return [];
  return [diagnose("late-heartbeats", { name: owner.name, count: late.length })];
}
