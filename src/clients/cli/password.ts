/** Checks a password that was given in a flag, an argument or an environment variable. */
import type { CliOutput } from "./io.ts";

/**
 * Warns if the password ends in a carriage return. As in etcdctl, the character is not removed,
 * since it may be part of the password.
 */
export function warnOfCarriageReturn(password: string, io: Pick<CliOutput, "stderr">): void {
  if (!password.endsWith("\r")) return;
  io.stderr(
    "Warning: the password ends with a carriage return, which counts as part of it; " +
      "if it comes from a file, save the file with LF line ends\n",
  );
}
