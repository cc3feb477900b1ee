/**
 * Whether /proc, O_DIRECT and Linux's own system calls may be used. Elsewhere, and with
 * HOLDFAST_PORTABLE=1, the portable fallbacks run. That variable is how they are tested.
 */
export const IS_LINUX: boolean =
  process.platform === "linux" && process.env["HOLDFAST_PORTABLE"] !== "1";
