/** Whether the tests run as the long suite (`npm run test:long`). */
export const IS_LONG = process.env["LONG_SUITE"] === "1";

/** The `skip` option of a test that only the long suite runs. */
export const SKIP_UNLESS_LONG = !IS_LONG && "in the long suite";

/**
 * Whether the machine runs nothing else, so that a test may demand an idle machine's speed. With
 * `--idle`, as in the gate, the runner sets it and runs each file that names it alone.
 */
export const IS_IDLE = process.env["IDLE_MACHINE"] === "1";

/** How many random runs a test makes: `short`, or in the long suite `long` times its `--scale`. */
export function randomRuns(short: number, long: number): number {
  const scale = Number(process.env["LONG_SCALE"] ?? "1");
  return IS_LONG ? Math.max(short, Math.ceil(long * scale)) : short;
}
