/**
 * Runs one random disk rollback history per seed. Runs as a separate process because the test
 * runner's promise tracking costs a fifth of the time.
 *
 *   node disk-rollback-process.ts    seeds on standard input, one per line
 *
 * Prints one line per seed: the seed and `<count> disks put back`, or `failed` and the reason.
 */
import { answerEach } from "../../support/harness/feed.ts";
import { history } from "./disk-rollback-history.ts";

await answerEach(async (seed) => `${await history(Number(seed))} disks put back`);
