/**
 * Flips bits in a member's files, each in a fresh cluster. Runs as a separate process because the
 * test runner's promise tracking costs a fifth of the time.
 *
 *   node bytes-process.ts <place> <when>    lines `<path>:<offset>:<bit>` on standard input
 *
 * Prints one line per input: the input and the member's outcome, or `failed` and the reason.
 */
import { answerEach } from "../../support/harness/feed.ts";
import { flipped, placeOf, type PlaceName, type When } from "./bytes-flips.ts";

const [name, when] = process.argv.slice(2) as [PlaceName, When];
const place = await placeOf(name);
await answerEach((line) => {
  const [path = "", offset, bit] = line.split(":");
  return flipped(place, { path, offset: Number(offset), bit: Number(bit) }, when);
});
