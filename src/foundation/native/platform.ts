/**
 * Whether /proc, O_DIRECT and Linux's own system calls may be used. If false, portable fallbacks
 * are used. HOLDFAST_PORTABLE=1 forces the fallbacks, so that they can be tested on Linux.
 */
export const IS_LINUX: boolean =
  process.platform === "linux" && process.env["HOLDFAST_PORTABLE"] !== "1";
