/** Findings about a member's backup files, rollback witness file and log outputs. */
import { type Facts, unlessReadOnly, warning } from "./row.ts";

export const OUTPUT_STATES = {
  /** A backup file is shorter than when it was written. See [Backups](docs/operating/backup.md). */
  "backup-file-truncated": ({ files }: Facts<{ files: readonly string[] }>) =>
    warning(
      "its backup file " +
        `${files[0]}${files.length > 1 ? `, and ${files.length - 1} more are truncated` : ""}`,
      "a restore to a state that needs such a file fails",
      "check the storage of the backup location; then put back a complete copy of each file, " +
        "or delete it and see with `holdfast utl backup list` what can still be restored",
    ),
  /** The file in `--witness-dir`, which is used to detect disk rollbacks, cannot be written. */
  "witness-failing": ({ cause }: Facts<{ cause: string }>) =>
    warning(
      `its rollback witness cannot be written: ${cause}`,
      "a rollback of its disk to a state after the last witness update may go unnoticed",
      unlessReadOnly(
        cause,
        "check the mount, free space and permissions of --witness-dir; writing resumes by itself",
      ),
    ),
  /**
   * An output in `--log-outputs` cannot be written or rotated, or has been blocked for 20 seconds.
   */
  "log-output-failing": ({ cause }: Facts<{ cause: string }>) =>
    warning(
      `its log output ${cause}`,
      "its log is incomplete, or fills the disk",
      unlessReadOnly(
        cause,
        "check that output's mount, free space and permissions, or start its " +
          "reader; logging resumes by itself",
      ),
    ),
};
