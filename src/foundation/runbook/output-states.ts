/** Problems of the files that a member writes beside its store. */
import { type Facts, warning } from "./row.ts";

export const OUTPUT_STATES = {
  "log-output-failing": ({ cause }: Facts<{ cause: string }>) =>
    warning(
      `its log output ${cause}`,
      "its log is incomplete, or fills the disk",
      "check that output's mount, free space and permissions, or start its reader; logging resumes by itself",
    ),
};
