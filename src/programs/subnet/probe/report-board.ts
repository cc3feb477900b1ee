/**
 * Reads and writes probe reports, through which hosts share their probe results in the store. A
 * report expires soon after its host has stopped.
 */
import type { Ports } from "../agent/ports.ts";
import type { SubnetRegistry } from "../agent/registry.ts";
import { parseReport, type ProbeReport, REPORTS_PREFIX } from "./verdict.ts";

const TTL_SECONDS = 15;
const RENEW_MS = 5_000;

export class ReportBoard {
  readonly #ports: Ports;
  readonly #registry: SubnetRegistry;
  #written: { readonly key: string; readonly leaseId: bigint; renewedMs: number } | undefined;

  constructor(ports: Ports, registry: SubnetRegistry) {
    this.#ports = ports;
    this.#registry = registry;
  }

  /** All probe reports, by the reporting host's subnet. */
  read(): Map<string, ProbeReport> {
    const reports = new Map<string, ProbeReport>();
    for (const [key, { value }] of this.#registry.table.entries) {
      const report = key.startsWith(REPORTS_PREFIX) ? parseReport(value) : undefined;
      if (report) reports.set(key.slice(REPORTS_PREFIX.length).replace("-", "/"), report);
    }
    return reports;
  }

  /** Writes, renews or deletes this host's report. Rejects with StoreError. */
  async write(own: { self: string; report: ProbeReport } | undefined): Promise<void> {
    const { store, clock } = this.#ports;
    const registry = this.#registry;
    if (!registry.isCurrent) return;
    const key = own && REPORTS_PREFIX + own.self.replace("/", "-");
    const written = this.#written;
    const nowMs = clock.monotonicMs();
    if (written !== undefined && written.key !== key) {
      this.#written = undefined;
      await registry.commit([{ conditions: [], deletes: [written.key] }]);
    }
    if (own === undefined || key === undefined) return;
    const value = JSON.stringify(own.report);
    const stored = registry.table.entries.get(key);
    if (stored?.value !== value || stored.leaseId !== written?.leaseId) {
      const leaseId = await store.grant(TTL_SECONDS);
      this.#written = { key, leaseId, renewedMs: nowMs };
      await registry.commit([{ conditions: [], puts: [{ key, value, leaseId }] }]);
    } else if (nowMs >= written.renewedMs + RENEW_MS) {
      written.renewedMs = nowMs;
      await store.renew(written.leaseId);
    }
  }
}
