/** Problems of the files that a member writes beside its store. */
import { type Facts, warning } from "./row.ts";

export const OUTPUT_STATES = {
  "backup-file-truncated": ({ files }: Facts<{ files: readonly string[] }>) =>
    warning(
      `its backup file ${files[0]}${files.length > 1 ? `, and ${files.length - 1} more are cut short` : ""}`,
      "a restore to a state that needs such a file fails",
      "check the storage of the backup location; then put back a whole copy of each file, or delete " +
        "it and see with `holdfast utl backup list` what can still be restored",
    ),
  "log-output-failing": ({ cause }: Facts<{ cause: string }>) =>
    warning(
      `its log output ${cause}`,
      "its log is incomplete, or fills the disk",
      "check that output's mount, free space and permissions, or start its reader; logging resumes by itself",
    ),
};
