/** Opens --backup-location, runs the scheduled backups, and reports their problems as findings. */
import { errorText } from "#base";
import { pathsOf } from "#datadir";
import type { Collector } from "#exchange";
import {
  hostDisk,
  lockDirectory,
  systemClock,
  systemDigests,
  systemEntropy,
  systemTimers,
} from "#host";
import { diagnose } from "#runbook";
import { IdleOutput } from "../health/idle-output.ts";
import { backupMetrics } from "../metrics/backup-metrics.ts";
import { backupAccess } from "../config/backup-access.ts";
import type { Feature, Prepared } from "../parts/feature.ts";
import type { Running, Starting } from "../parts/needs.ts";

type Needs = Pick<Running, "member" | "movedAtIndex" | "place"> & { readonly health: Collector };

export async function prepareBackups(starting: Starting): Promise<Prepared<Needs> | undefined> {
  const { config, logger, threads } = starting;
  const { backup, memory, dataDirectory } = config;
  if (backup === undefined) return undefined;
  const { BackupService, noteLocation, openLocation, openSnapshotReader } = await import("#backup");
  const location = await openLocation(backup.location, backupAccess(config, logger, threads));
  const { relationsIn } = await import("#fleet/record");
  const directory = IdleOutput.ofBackups(config);
  const start = ({ member, movedAtIndex, place, health }: Needs): Feature => {
    const backups = new BackupService({
      source: member,
      movedAtIndex,
      relations: () => relationsIn(member.fleet.record(), member.incarnation),
      peerEncryption: () => health.encryption,
      settings: { ...backup, ...(memory && { budgetBytes: memory.cache }) },
      location,
      pacer: member.maintenancePacer,
      digests: systemDigests,
      clock: systemClock,
      timers: systemTimers,
      entropy: systemEntropy,
      logger: logger.child("backup"),
      sizesFile: { disk: hostDisk, path: pathsOf(dataDirectory).backupSizes },
      holdFile: { disk: hostDisk, path: pathsOf(dataDirectory).backupHold },
      lock: (path) => lockDirectory(path, { kind: "backup" }),
      openReader: (path, rest) => openSnapshotReader(hostDisk, path, rest),
    });
    const allowsInstanceMetadata = config.flags["backup-instance-metadata"];
    const noted = noteLocation(hostDisk, dataDirectory, {
      location: backup.location,
      allowsInstanceMetadata,
    }).catch((error: unknown) => {
      logger.warn(
        "cannot record the backup location; `holdfast disaster` will need ETCD_BACKUP_LOCATION",
        { error: errorText(error) },
      );
    });
    return {
      service: undefined,
      close: { stage: "member", run: () => backups.close().then(() => noted) },
      findings: () => {
        const { name, isQuarantined } = member;
        const { isUploading, problem, hold, timelineConflict, cutFiles: files } = backups.metrics;
        const whileIdle = isUploading ? undefined : directory?.check();
        const cause = problem ?? whileIdle;
        return [
          ...(cause === undefined
            ? []
            : [
                diagnose("backup-failing", {
                  name,
                  cause,
                  ...(isQuarantined && { isQuarantined }),
                  ...(backups.metrics.wasQuarantined && { wasQuarantined: true }),
                }),
              ]),
          ...(hold ? [diagnose("backup-unencrypted", { name, place, cause: hold })] : []),
          ...(timelineConflict
            ? [diagnose("backup-diverged", { name, place, ...timelineConflict })]
            : []),
          ...(files.length > 0 ? [diagnose("backup-file-truncated", { name, files })] : []),
        ];
      },
      metrics: backupMetrics(backups.metrics),
    };
  };
  return { start, abandon: () => location.close() };
}
