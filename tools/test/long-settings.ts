/** The environment variables that make the long suite longer than CI. */

/** Numbers of random runs, which `--scale` multiplies. */
const RUNS = {
  FUZZ_RUNS: 200_000,
  PROP_RUNS: 20_000,
  CLIENT_RUNS: 1_000,
  CRASH_RUNS: 50,
  ROBUSTNESS_RUNS: 20,
  DIFF_RUNS: 100_000,
  ROLLBACK_SCHEDULES: 10_000,
  ROLLBACK_RUNS: 100,
  ROLLBACK_HISTORIES: 1_000,
  REPAIR_RUNS: 50,
  BYTES_RUNS: 50,
};

export function longSettings(scale: number): Record<string, string> {
  const runs = Object.entries(RUNS).map(([name, count]) => [name, `${Math.ceil(count * scale)}`]);
  return {
    ...Object.fromEntries(runs),
    LONG_SUITE: "1",
    LONG_SCALE: `${scale}`,
    SIM_MS: "60000",
    HEAL_MB: "100",
    // An odd stride reaches every position within a word.
    BYTES_STRIDE: `${Math.ceil(1 / scale) | 1}`,
  };
}
