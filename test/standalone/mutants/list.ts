/** All mutants. */
import { AUTH } from "./auth.ts";
import { CATALOGUE } from "./catalogue.ts";
import { CLIENT_LIBRARY } from "./client.ts";
import { CONSENSUS } from "./consensus.ts";
import { FORWARDING } from "./forwarding.ts";
import { TIMELINES } from "./timelines.ts";
import { LOCKS } from "./locks.ts";
import { MEMBER } from "./member.ts";
import type { Mutant } from "./mutant.ts";
import { PROPOSALS } from "./proposals.ts";
import { READS } from "./reads.ts";
import { RESULTS } from "./results.ts";
import { RIGHTS_MUTANTS } from "./rights.ts";
import { STARTS } from "./starts.ts";
import { STORE } from "./store.ts";
import { SYNCS } from "./syncs.ts";
import { WATCH } from "./watch.ts";

export const MUTANTS: readonly Mutant[] = [
  ...AUTH,
  ...CONSENSUS,
  ...READS,
  ...RESULTS,
  ...MEMBER,
  ...PROPOSALS,
  ...TIMELINES,
  ...RIGHTS_MUTANTS,
  ...STARTS,
  ...STORE,
  ...SYNCS,
  ...WATCH,
  ...FORWARDING,
  ...LOCKS,
  ...CATALOGUE,
  ...CLIENT_LIBRARY,
];

export function mutantNamed(name: string): Mutant {
  const found = MUTANTS.find((mutant) => mutant.name === name);
  if (found === undefined) throw new RangeError(`there is no mutant "${name}"`);
  return found;
}
