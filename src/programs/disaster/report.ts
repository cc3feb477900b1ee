/** Formats the reports of `holdfast disaster` for the operator. No I/O. */
import type { MemberRecord } from "#apply";
import { shellLine, timeText } from "#base";
import { formatId } from "#datadir";
import { quorumSize } from "#quorum";
import { CUT_LINK_WARNING } from "#recovery";
import type { Survivor } from "./survivor.ts";
import {
  type IntactSurvivor,
  isIntact,
  isStillServed,
  type LeftOut,
  type Missing,
  nameOf,
  type RecoveryAssessment,
} from "./verdict.ts";

const STILL_SERVED = [
  "The cluster has a leader, so it needs no recovery: start this member as it is.",
  "At this member's address, recovered data would refuse clients until you choose a side.",
  "At another address, it would be a separate cluster.",
];

export function survivorText(survivor: Survivor): string {
  const { directory, walDirectory, log, store, members, faults } = survivor;
  const rows: [string, string][] = [];
  if (walDirectory !== undefined) rows.push(["log directory", walDirectory]);
  if (log !== undefined) {
    const own = members.find(({ id }) => id === log.memberId);
    const name = own === undefined || own.name === "" ? "(no name yet)" : own.name;
    rows.push(
      ["member", `${name}, id ${formatId(log.memberId)}${roleOf(survivor, own)}`],
      ["cluster", `${formatId(log.clusterId)}${incarnationOf(survivor)}`],
      ["members", members.map(nameOf).sort().join(", ")],
      ["term", String(log.term)],
      ["last entry", `index ${log.lastIndex}, term ${log.lastTerm}`],
      ["committed", `index ${log.commit} (last known)`],
    );
  }
  if (store !== undefined) {
    rows.push(
      ["applied", `index ${store.applied.index}, in the store`],
      ["revision", `${store.revision}, ${store.keys} keys, hash ${store.hash}`],
    );
  }
  if (log !== undefined)
    rows.push(["last write", `${timeText(log.lastWriteMs)} (WAL modification time)`]);
  if (survivor.currentAtMs !== undefined)
    rows.push([
      "leader heard",
      `${timeText(survivor.currentAtMs)} (it has every write before that)`,
    ]);
  rows.push(["integrity", integrityOf(survivor)]);
  if (store?.mark !== undefined) rows.push(["recovered", "yes, and not started since"]);
  return [
    directory,
    ...rowLines(rows),
    ...faults.map((fault) => `  FAULT         ${fault}`),
    "",
  ].join("\n");
}

function roleOf({ isIncomplete, currentAtMs }: Survivor, own: MemberRecord | undefined): string {
  if (isIncomplete) return ", has never caught up";
  if (own === undefined) return ", removed";
  if (currentAtMs !== undefined) return ", a replica";
  return own.isLearner ? ", a learner" : "";
}

function incarnationOf({ store }: Survivor): string {
  return store?.incarnation === undefined ? "" : `, incarnation ${store.incarnation}`;
}

function integrityOf(survivor: Survivor): string {
  if (survivor.isUnfinished) return "an interrupted recovery must be finished";
  if (!isIntact(survivor)) return "unusable";
  const { log } = survivor;
  const end = log.torn === undefined ? "" : `; the WAL has a torn tail from a crash (${log.torn})`;
  return `intact: all store and WAL checksums verified${end}`;
}

export function verdictText(assessment: RecoveryAssessment): string {
  const { chosen, refusals, warnings, missing, leftOut } = assessment;
  const lines = missing?.asked.map(answerText) ?? [];
  if (lines.length > 0) lines.push("");
  if (isStillServed(assessment)) lines.push(...STILL_SERVED, "");
  else if (chosen !== undefined && missing !== undefined && leftOut !== undefined) {
    const { log } = chosen;
    const discarded = leftOutLines(leftOut);
    const isNewest = discarded.length === 0;
    const possible = isNewest || missing.mayBeMissing ? missingLines({ chosen, missing }) : [];
    lines.push(
      `${isNewest ? "Most advanced" : "Would recover"}: ${chosen.directory} (last term ` +
        `${log.lastTerm}, index ${log.lastIndex})`,
      "",
      "Possible data loss:",
      ...[...discarded, ...possible].map((line) => `  ${line}`),
      "",
    );
  }
  lines.push(...warnings.map((text) => `WARNING: ${text}`));
  lines.push(...refusals.map((text) => `NO: ${text}`));
  if (warnings.length + refusals.length > 0) lines.push("");
  lines.push("");
  return lines.join("\n");
}

function answerText({ name, url, answer }: Missing["asked"][number]): string {
  switch (answer.kind) {
    case "member":
      if (answer.hasLeader === undefined)
        return `${name} is running at ${url}, and does not say whether it has a leader.`;
      return `${name} is running at ${url}, and reports ${answer.hasLeader ? "a" : "no"} leader.`;
    case "silent":
      return `${name} does not respond at ${url} (${answer.error}).`;
    case "unknown":
      return (
        `WARNING: ${name} may be running. Something listens at ${url}, but does not answer as a ` +
        `member (${answer.error}). This command has no peer certificate; run "holdfast health".`
      );
  }
}

function leftOutLines({ lines, survivors, backups, restorable }: LeftOut): string[] {
  const advised = backups.filter(({ name }) => restorable.includes(name));
  const usable = survivors.filter((one) => isIntact(one) && !one.isIncomplete);
  return [
    ...lines.map((line) => line.trim()),
    ...usable.map(
      ({ directory }) => `To keep the data of ${directory} instead, give only that directory.`,
    ),
    ...advised.flatMap(({ location, name, incarnation }) => [
      `To keep the data in ${location}/${name}-* instead:`,
      `  holdfast utl snapshot restore --from ${shellLine(location)} --incarnation ` +
        `${name === incarnation ? `${name}.1` : name} ... (docs/operating/recovery.md)`,
    ]),
  ];
}

function missingLines({
  chosen,
  missing,
}: {
  chosen: NonNullable<RecoveryAssessment["chosen"]>;
  missing: NonNullable<RecoveryAssessment["missing"]>;
}): string[] {
  const { log } = chosen;
  const lost = missing.lost.length === 0 ? "none" : missing.lost.join(", ");
  const isLost = missing.asked.every(({ answer }) => answer.kind === "silent");
  const isMajority = missing.lost.length >= quorumSize(missing.voters);
  const lines = missing.mayBeMissing
    ? [
        `every acknowledged write after index ${log.lastIndex}: ${missing.lost.length} of ` +
          `${missing.voters} voting members are ${isLost ? "lost" : "not here"} (${lost}),`,
        isMajority
          ? "a majority that may have committed writes which never reached this " +
            "member. The number of"
          : "and this member lacks writes that the others acknowledged. The number of",
        `such writes is unknown; the last entry here was written at ${timeText(log.lastWriteMs)}`,
      ]
    : [
        `nothing: ${missing.present} of ${missing.voters} voting members are here ` +
          `(${isLost ? "lost" : "others"}: ${lost}), so every acknowledged`,
        "write is on at least one of them, and the most advanced one has all of them",
      ];
  if (isMajority && chosen.currentAtMs !== undefined) {
    lines.push(
      `This replica last heard the leader at ${timeText(chosen.currentAtMs)}, ` +
        "and has every write before that.",
      ...CUT_LINK_WARNING.split("\n"),
    );
  }
  if (missing.known > 0) {
    lines.push(
      `At least ${missing.known} entries are missing: index ${log.lastIndex + missing.known} ` +
        "is known to have been",
      "acknowledged by a member and committed",
    );
  }
  if (missing.unconfirmed > 0) {
    lines.push(
      "Kept, although possibly never acknowledged: the last " +
        (missing.unconfirmed === 1 ? "entry" : `${missing.unconfirmed} entries`),
    );
  }
  return lines;
}

/**
 * The summary printed after a recovery. `isForked` means that a discarded timeline lacks some of
 * the recovered writes; the suggested `diff` command then omits --since.
 */
export function recoveredText(survivor: IntactSurvivor, isForked = false): string {
  const { directory, log, store } = survivor;
  const mark = store.mark;
  const before = mark?.before;
  const since = isForked ? "" : ` --since ${before?.revision}`;
  const kept = [mark?.keptDirectory, mark?.keptWalDirectory].filter((path) => path !== undefined);
  const rows = [
    ["cluster", `${formatId(log.clusterId)} (was ${formatId(before?.clusterId ?? 0n)})`],
    ["member", `${formatId(log.memberId)} (was ${formatId(before?.memberId ?? 0n)})`],
    ["incarnation", store.incarnation ?? ""],
    ["keys", `${before?.keys} (all that this member had)`],
    ["revision", `${store.revision} (was ${before?.revision}); older revisions are compacted`],
    ["kept", kept.join(", ")],
    ["lost writes", `holdfast utl diff DATA-OF-A-LOST-HOST${since}`],
  ] as const;
  return [`${directory} is now a single-member cluster.`, ...rowLines(rows), ""].join("\n");
}

export function restoredText(
  { log, store: { mark, revision } }: IntactSurvivor,
  hadData: boolean,
): string {
  const rows = [
    ["cluster", formatId(log.clusterId)],
    ["keys", `${mark?.before.keys}`],
    ["revision", `${revision} (was ${mark?.before.revision}); older revisions are compacted`],
    ...(hadData ? [["kept", `${mark?.keptDirectory}`] as const] : []),
  ] as const;
  return ["The cluster is restored.", ...rowLines(rows), ""].join("\n");
}

function rowLines(rows: readonly (readonly [string, string])[]): string[] {
  return rows.map(([name, value]) => `  ${name.padEnd(13)} ${value}`);
}
