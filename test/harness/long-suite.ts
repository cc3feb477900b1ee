/** Whether the tests run as the long suite (`npm run test:long`). */
export const IS_LONG = process.env["LONG_SUITE"] === "1";

/** The `skip` option of a test that only the long suite runs. */
export const SKIP_UNLESS_LONG = !IS_LONG && "in the long suite";
