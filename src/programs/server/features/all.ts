/** Lists the server's features, such as backups and the audit log, in the order that they start. */
import { systemClock, systemTimers } from "#host";
import { ClientLoad, loadFindings } from "#load";
import { peerMetrics } from "#metrics-and-probes";
import { diagnose, failing } from "#runbook";
import { type PreparedHealth, startHealth } from "../health/member-health.ts";
import { clientCertificateFindings } from "../listeners/certificate-findings.ts";
import { clientMemoryFindings } from "../listeners/client-memory.ts";
import {
  clientCertificateMetrics,
  connectionMetrics,
  hostMetrics,
  timingMetrics,
  tlsMetrics,
} from "../metrics/host-metrics.ts";
import { announceVersion } from "../process/announcement.ts";
import { prepareAudit } from "./audit-log.ts";
import { prepareBackups } from "./backups.ts";
import { prepareProfiles, prepareTracing } from "./diagnostics.ts";
import type { Feature, Parts } from "../parts/feature.ts";
import type { Running, Starting } from "../parts/needs.ts";
import { startSettings, tlsFileFindings } from "../health/settings.ts";
import { prepareV2 } from "./v2.ts";

/**
 * Prepares all features, and returns the function that starts them. The return type is left to
 * inference, because `Services` is derived from it.
 */
export async function prepareFeatures(
  starting: Starting,
  parts: Parts,
  prepareDirectories: () => Promise<void>,
) {
  // Create the data directory after validating the backup location, so that a failure leaves
  // nothing behind, but before opening the audit log, which may be inside that directory.
  const startBackups = parts.prepare(await prepareBackups(starting));
  await prepareDirectories();
  const startAudit = parts.prepare(await prepareAudit(starting));
  const startProfiles = parts.prepare(await prepareProfiles(starting));
  const startTracing = parts.prepare(await prepareTracing(starting));
  const startV2 = parts.prepare(await prepareV2(starting));
  return (running: Running, preparedHealth: PreparedHealth) => {
    const audit = startAudit(running);
    const health = parts.add(
      startHealth({ ...running, ...preparedHealth, audit, findings: parts.findings }),
    );
    startBackups({ ...running, health });
    parts.add(startSettings(running));
    parts.add(startCertificates(running));
    parts.add(startProcess(running));
    const load = parts.add(startLoad(running));
    const tracing = startTracing(running);
    const v2 = startV2({ ...running, audit, load });
    return { audit, load, tracing, v2, profiles: startProfiles(running), health };
  };
}

/** What the features offer to the client API. A disabled feature's service is undefined. */
export type Services = ReturnType<Awaited<ReturnType<typeof prepareFeatures>>>;

function startCertificates({ config, member: { name }, ports, peerPorts }: Running): Feature {
  const { tls, certificates } = ports;
  return {
    service: undefined,
    close: undefined,
    findings: (isRoot) => [
      ...tlsFileFindings(config, ports, peerPorts),
      ...clientCertificateFindings(name, certificates, Date.now(), isRoot),
    ],
    metrics: tls && [...tlsMetrics(tls), ...clientCertificateMetrics(certificates)],
  };
}

/**
 * Creates the feature that reports findings and metrics about the process itself: its log output,
 * threads and connections.
 */
function startProcess({ config, logger, threads, member, ports, peers }: Running): Feature {
  const { name } = member;
  const version = announceVersion(member, systemTimers, logger);
  return {
    service: undefined,
    close: { stage: "last", run: () => version.close() },
    findings: (isRoot) => [
      ...failing("log-output-failing", name, logger.outputProblem),
      ...threads.problems.map((problem) => diagnose("thread-failed", { name, ...problem })),
      ...clientMemoryFindings(name, ports.memories, isRoot),
    ],
    metrics: [
      ...hostMetrics(),
      ...timingMetrics(config.flags["election-timeout"]),
      ...connectionMetrics(ports.gate),
      ...peerMetrics(member.id, () => peers?.metrics() ?? []),
    ],
  };
}

function startLoad({ config, logger, member }: Running): Feature<ClientLoad> {
  const load = new ClientLoad({
    clock: systemClock,
    timers: systemTimers,
    logger: logger.child("rpc"),
    slowMs: config.flags["warning-unary-request-duration"],
  });
  return {
    service: load,
    close: { stage: "calls", run: () => load.close() },
    findings: (isRoot) => loadFindings(member.name, load, isRoot),
    metrics: undefined,
  };
}
