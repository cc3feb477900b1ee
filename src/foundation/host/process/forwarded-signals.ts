/** The signals that a program passes on to the command that it supervises. */
import { constants } from "node:os";

const { signals: S } = constants;
/** Only Linux has these, and Node has no names for them. */
const REAL_TIME = Array.from({ length: 31 }, (_, at) => 34 + at);

/**
 * Signals that are not forwarded to the command: they cannot be caught, or they result from the
 * program's own children, writes and faults.
 */
const OWN = [
  S.SIGKILL,
  S.SIGSTOP,
  S.SIGCHLD,
  S.SIGPIPE,
  S.SIGXFSZ,
  S.SIGSEGV,
  S.SIGBUS,
  S.SIGFPE,
  S.SIGILL,
];

export const FORWARDED_SIGNALS: readonly number[] = [...new Set(Object.values(S))]
  .filter((signal) => !OWN.includes(signal))
  .concat(REAL_TIME);
