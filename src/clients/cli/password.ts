/** Checks a password that was given in a flag, an argument or an environment variable. */
import type { CliOutput } from "./io.ts";

/** The password is used unchanged, as in etcdctl, because a stored one may end that way too. */
export function warnOfCarriageReturn(password: string, io: Pick<CliOutput, "stderr">): void {
  if (!password.endsWith("\r")) return;
  io.stderr(
    "Warning: the password ends with a carriage return, which counts as part of it; " +
      "if it comes from a file, save that with LF line ends\n",
  );
}
