/**
 * `npm run robustness`: runs each profile on real members with faults, for a given time. Exits with
 * 1 if a check fails, or if fewer than 100 requests a second were answered.
 */
import { flagsOf, misused, positive } from "../../support/harness/arguments.ts";
import { PROFILES } from "../../support/model/profiles.ts";
import { REVISION_WENT_BACK, TRANSACTION_LACKING } from "./chronicle.ts";
import { PROCESS_FAULTS } from "./process-faults.ts";
import { runProfile } from "./run-profile.ts";

const ANSWERS_PER_SECOND_MIN = 100;
/** Known bugs of etcd 3.4.23, by the check that finds them. */
const KNOWN_OF_ETCD: ReadonlyMap<string, string> = new Map([
  // A progress notification reports a revision whose events have not been sent yet.
  ["watch bookmarkable", "etcd 15220"],
  // A watch that starts at the compaction revision misses a deletion at that revision.
  ["watch resumable", "etcd 18089"],
  // Synced watches go back to older revisions when the member receives a snapshot.
  ["watch reliable", "etcd 15271"],
  // A deposed leader revokes leases that were renewed under the new leader.
  ["lease", "etcd 15247"],
  // After a crash during compaction, a member continues from an older revision than the others.
  [REVISION_WENT_BACK, "etcd 17780"],
  // The member that was called rejects a txn that reads a compacted revision; the others apply it.
  [TRANSACTION_LACKING, "etcd 18667"],
]);
/**
 * These problems shift a member's revisions, so all other checks fail as a consequence. The first
 * can cause the second, when an incomplete store is sent to other members.
 */
const CAUSES: readonly string[] = [TRANSACTION_LACKING, REVISION_WENT_BACK];

const USAGE = `npm run robustness -- [options]
  --target T     holdfast or etcd (default holdfast)
  --profile P    only this traffic: ${PROFILES.map(({ name }) => name).join(" ")}
  --minutes M    for so long each (default 1)
  --members N    in the cluster (default 3)
  --faults a,b   only these: ${PROCESS_FAULTS.map(({ name }) => name).join(" ")}
  --seed N       of traffic and faults (default 1)

  npm run robustness -- --target etcd --profile kubernetes --minutes 30`;

const flags = flagsOf(
  {
    target: { type: "string", default: "holdfast" },
    minutes: { type: "string", default: "1" },
    profile: { type: "string" },
    seed: { type: "string", default: "1" },
    members: { type: "string", default: "3" },
    faults: { type: "string" },
  },
  USAGE,
);
const { target } = flags;
if (target !== "holdfast" && target !== "etcd") {
  misused(`--target is holdfast or etcd, not ${target}`, USAGE);
}
const seconds = positive("minutes", flags.minutes, USAGE) * 60;
const chosen = PROFILES.filter(({ name }) => flags.profile === undefined || flags.profile === name);
if (chosen.length === 0) misused(`there is no profile "${flags.profile}"`, USAGE);
const faults = flags.faults?.split(",");
for (const fault of faults ?? []) {
  if (!PROCESS_FAULTS.some(({ name }) => name === fault)) {
    misused(`there is no fault "${fault}"`, USAGE);
  }
}

let isClean = true;
for (const { name } of chosen) {
  const report = await runProfile({
    target,
    profile: name,
    seconds,
    seed: Number(flags.seed),
    members: positive("members", flags.members, USAGE),
    say: (line) => console.log(`  ${line}`),
    ...(faults === undefined ? {} : { faults }),
  });
  const { answeredPerSecond, missing } = report;
  const cause = CAUSES.find((each) => report.problems.some(({ check }) => check === each));
  const isKnown = (check: string): boolean =>
    target === "etcd" && (cause !== undefined || KNOWN_OF_ETCD.has(check));
  const reasonOf = (check: string): string => {
    const follows = CAUSES.includes(check) && check !== cause;
    return (follows ? undefined : KNOWN_OF_ETCD.get(check)) ?? "it follows";
  };
  const problems = report.problems.filter(({ check }) => !isKnown(check));
  const struck = [...report.faults].map(([fault, count]) => `${fault} ${count}`).join(", ");
  console.log(
    `${target} ${name}: ${report.calls} requests, ${report.answered} answered ` +
      `(${answeredPerSecond.toFixed(0)} a second), ${report.revisions} revisions, ` +
      `${report.watches} watches were shown ${report.events} events; ${struck}`,
  );
  for (const [fault, why] of missing) console.log(`  not done: ${fault}: ${why}`);
  for (const { check, text } of report.problems) {
    const known = isKnown(check) ? ` (known: ${reasonOf(check)})` : "";
    console.log(`  ${check}${known}: ${text}`);
  }
  if (problems.length === 0) console.log("  nothing is wrong that is not known");
  if (answeredPerSecond < ANSWERS_PER_SECOND_MIN) console.log("  too few answers to say so");
  isClean &&= problems.length === 0 && answeredPerSecond >= ANSWERS_PER_SECOND_MIN;
}
process.exit(isClean ? 0 : 1);
