/**
 * `proofs.ts FILE`: fails unless a run has proved every code of `holdfast health` that is
 * due in it. FILE has a line for each proof, which test/support/fixtures/proof.ts wrote during the
 * run.
 */
import { existsSync, readFileSync } from "node:fs";
import { STATE_NAMES, type StateName } from "../../src/health/runbook/states.ts";
import { IS_LONG } from "../../test/support/harness/long-suite.ts";

/** The codes that only the long suite proves, and why. */
const LONG_ONLY: Readonly<Partial<Record<StateName, string>>> = {
  "check-failed": "a disk is frozen, until requests time out",
  "slow-disk": "it follows that freeze",
  "no-zone-tolerance": "it takes a cluster of five",
  "timeouts-too-short": "each member is restarted, and measures its round trips twice",
  "peer-port-plain": "an agent is started twice in a network namespace",
  "tls-transition-hosts": "each member is restarted twice for the transition",
  "tls-transition-clients": "it is the transition's next step",
  "tls-transition-done": "it is the transition's last step",
  stranded: "it takes two bootstraps and a dozen starts",
  "duplicate-member": "it takes a cluster of its own, and a second process of one member",
};

/** What is wrong with a run that has proved the codes in `proved`. */
export function faultsOf(
  proved: ReadonlySet<string>,
  isLong: boolean,
  longOnly = LONG_ONLY,
): string[] {
  return STATE_NAMES.flatMap((code) => {
    const isDue = isLong || longOnly[code] === undefined;
    if (isDue === proved.has(code)) return [];
    return isDue
      ? `no test has raised and cleared the finding ${code}; see test/support/fixtures/proof.ts`
      : `the finding ${code} is proved without the long suite; take it out of tools/test/proofs.ts`;
  });
}

if (process.argv[1] === import.meta.filename) {
  const [path = ""] = process.argv.slice(2);
  const lines = existsSync(path) ? readFileSync(path, "utf8").trim().split("\n") : [];
  const codesOf = (some: string[]) => new Set(some.map((line) => line.replace(/ .*/, "")));
  const [proved, real] = [codesOf(lines), codesOf(lines.filter((line) => line.endsWith(" real")))];
  console.log(
    `${proved.size} of ${STATE_NAMES.length} findings were proved, ${real.size} on real processes`,
  );
  const faults = faultsOf(proved, IS_LONG);
  for (const fault of faults) console.error(fault);
  if (faults.length > 0) process.exitCode = 1;
}
