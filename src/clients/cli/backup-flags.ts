/** The flags of every command that reads a backup location. */
import { type FlagSpec, switchFlag } from "./flag-spec.ts";
import type { Flags } from "./flags.ts";
import type { CliOutput } from "./io.ts";

export const BACKUP_ACCESS_FLAGS: readonly FlagSpec[] = [
  {
    name: "identity",
    kind: "repeated",
    initial: "",
    help: "file with the age identity that decrypts the backups; may be repeated",
    isPath: true,
  },
  switchFlag("instance-metadata", "let a bucket's credentials come from EC2 instance metadata"),
];

/** Reads the flags that give access to a backup location, as options for `openLocation`. */
export function readBackupAccess(flags: Flags, { env = {} }: Pick<CliOutput, "env">) {
  return {
    identityFiles: flags.repeated("identity"),
    allowsInstanceMetadata: flags.on("instance-metadata"),
    env,
  };
}
