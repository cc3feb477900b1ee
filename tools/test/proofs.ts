/** Checks that a whole run has proved every code of `holdfast health` that is due in it. */
import { readFileSync } from "node:fs";
import { STATE_NAMES, type StateName } from "../../src/health/runbook/states.ts";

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
    const isLeftToLong = longOnly[code] !== undefined;
    if (!proved.has(code) && isLeftToLong === isLong) {
      return `no test has raised and cleared the finding ${code}; see test/support/fixtures/proof.ts`;
    }
    return proved.has(code) && isLeftToLong && !isLong
      ? `the finding ${code} is proved without the long suite; take it out of tools/test/proofs.ts`
      : [];
  });
}

/** Reads the file to which test/support/fixtures/proof.ts has added a line for each proof. */
export function checkProofs(path: string, isLong: boolean): { summary: string; faults: string[] } {
  const lines = readFileSync(path, "utf8").match(/.+/g) ?? [];
  const codesOf = (some: string[]) => new Set(some.map((line) => line.replace(/ .*/, "")));
  const [proved, real] = [codesOf(lines), codesOf(lines.filter((line) => line.endsWith(" real")))];
  return {
    summary: `${proved.size} of ${STATE_NAMES.length} findings were proved, ${real.size} on real processes`,
    faults: faultsOf(proved, isLong),
  };
}
