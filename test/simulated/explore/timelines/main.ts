/** `npm run explore -- histories`: prints the number of states. Exits with 1 on a breach. */
import { flagsOf, misused } from "../../../support/harness/arguments.ts";
import { TIMELINE_SCOPES } from "./scopes.ts";
import { breachText, exploreTimelines } from "./search.ts";

const USAGE = `npm run explore -- histories [options]
  --scope a,b    only these: ${TIMELINE_SCOPES.map(({ name }) => name).join(" ")}
  --large        the bounds of the gate, not those of CI
  --no-gate      hosts decide without lineages, which loses writes
  --mishaps N, --writes N, --changes N, --uploads N
                 at most so many (default: the scope's)`;

const text = { type: "string" } as const;
const flag = { type: "boolean", default: false } as const;
const flags = flagsOf(
  {
    scope: text,
    large: flag,
    "no-gate": flag,
    mishaps: text,
    writes: text,
    changes: text,
    uploads: text,
  },
  USAGE,
);

const chosen = flags.scope
  ?.split(",")
  .map(
    (wanted) =>
      TIMELINE_SCOPES.find(({ name }) => name === wanted) ??
      misused(`there is no scope "${wanted}"`, USAGE),
  );
for (const scope of chosen ?? TIMELINE_SCOPES) {
  const bounds = { ...(flags.large ? scope.large : scope.small) };
  for (const name of ["mishaps", "writes", "changes", "uploads"] as const) {
    if (!/^\d$/.test(flags[name] ?? "0")) misused(`--${name} must be from 0 to 9`, USAGE);
    bounds[name] = Number(flags[name] ?? bounds[name]);
  }
  const before = process.cpuUsage();
  const { states, breaches } = exploreTimelines(scope, bounds, !flags["no-gate"]);
  const seconds = (process.cpuUsage(before).user / 1e6).toFixed(1);
  const limits = Object.entries(bounds).map(([name, most]) => `${name} ${most}`);
  console.log(`${scope.name}: ${states} states (${limits.join(", ")}), ${seconds} s of CPU`);
  for (const breach of breaches) console.log(breachText(breach));
  if (breaches.length > 0) process.exitCode = 1;
}
