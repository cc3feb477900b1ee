/** Checks that a whole run has proved every code of `holdfast health` that is due in it. */
import { readFileSync } from "node:fs";
import { STATE_NAMES, type StateName } from "../../src/health/runbook/states.ts";

/** The codes that only the long suite proves, since their causes take a cluster and long waits. */
const LONG_ONLY: readonly StateName[] = [
  "address-taken",
  "alarm-unexplained",
  "backup-diverged",
  "backup-unencrypted",
  "check-failed",
  "client-url-shared",
  "clock-skew",
  "corrupt-cluster",
  "data-directory-lost",
  "different-clusters",
  "disk-unwritable",
  "duplicate-member",
  "endpoint-removed",
  "endpoint-unreachable",
  "file-descriptors",
  "fleet-blocked",
  "fleet-host-conflict",
  "fleet-restart-stopped",
  "isolated",
  "lagging",
  "late-heartbeats",
  "leader-cannot-repair",
  "leader-held",
  "leader-ignores-priorities",
  "never-started",
  "no-fault-tolerance",
  "no-leader",
  "no-quorum",
  "no-zone-tolerance",
  "partition",
  "partly-checked",
  "peer-disconnected",
  "peer-port-plain",
  "peer-url-differs",
  "preferred-leader-backoff",
  "quorum-unknown",
  "report-missing",
  "revocations-missing",
  "rolled-back-no-quorum",
  "settings-changing",
  "settings-differ",
  "slow-disk",
  "snapshot-does-not-fit",
  "standby-missing",
  "standby-unfit",
  "stranded",
  "timeouts-too-short",
  "tls-files-unusable",
  "tls-transition-clients",
  "tls-transition-done",
  "tls-transition-hosts",
  "unreachable",
  "witness-failing",
  "zone-holds-quorum",
  "zone-missing",
];

/** What is wrong with a run that has proved the codes in `proved`. */
export function faultsOf(
  proved: ReadonlySet<string>,
  isLong: boolean,
  longOnly = LONG_ONLY,
): string[] {
  return STATE_NAMES.flatMap((code) => {
    const isLeftToLong = longOnly.includes(code);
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
