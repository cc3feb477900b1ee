/** Formats a health assessment as text or JSON, and the changes between two assessments. */
import { incidentLines, incidentsOf, type MemberRow } from "#assessment";
import { bytesText, PRIORITY_DEFAULT, secondsText } from "#base";
import { columnBlock, columns, styled, type TextStyle } from "#cli";
import { type Assessment, tlsHintOf } from "#verdict";
import { zoneTable } from "../zone-table.ts";

const HEAD = ["MEMBER", "ID", "ROLE", "VERSION", "LAG", "DB SIZE", "FSYNC", "CLOCK", "ALARMS"];

export interface ReportStyle {
  readonly hasColours: boolean;
  /** The terminal width, at which the table and the summary are cut. */
  readonly columns: number;
}

/** The member table, the failure tolerance and the list of problems. */
export function reportText(found: Assessment, style: ReportStyle): string {
  const [head = "", ...rows] = columns([HEAD, ...found.rows.map(cellsOf)]).split("\n");
  const cut = (text: string): string => text.slice(0, style.columns).trimEnd();
  const paint = (text: string, styles: TextStyle[]): string =>
    style.hasColours ? styled(text, ...styles) : text;
  const isAtRisk = found.failureTolerance === 0 && found.voters > 1;
  return [
    paint(cut(head), ["bold"]),
    ...found.rows.map((row, at) => paint(cut(rows[at] as string), stylesOf(row))),
    "",
    ...zoneTable(found.zones, found.voters).map((line, at) =>
      at === 0 ? paint(cut(line), ["bold"]) : cut(line),
    ),
    ...roundTripLines(found).map((line, at) => paint(cut(line), at === 0 ? ["bold"] : [])),
    ...releaseLines(found).map(cut),
    ...priorityLines(found).map(cut),
    ...standbyLines(found).map(cut),
    paint(cut(summaryOf(found)), found.failureTolerance < 0 ? ["red"] : isAtRisk ? ["yellow"] : []),
    ...incidentsOf(found.findings).flatMap((incident) =>
      incidentLines(incident).map((line, at) =>
        paint(line, at === 0 && incident.level !== "progress" ? ["yellow"] : []),
      ),
    ),
    "",
  ].join("\n");
}

/** A table of the round-trip times from each member to the others, and an empty line. */
function roundTripLines({ rows, roundTrips }: Assessment): string[] {
  if (roundTrips.length === 0) return [];
  const names = rows.map(({ name }) => name);
  const cell = (from: string, to: string): string =>
    secondsText(roundTrips.find((one) => one.from === from && one.to === to)?.seconds);
  return columnBlock([
    ["ROUND TRIP", ...names.map((to) => `to ${to}`)],
    ...names.map((from) => [`from ${from}`, ...names.map((to) => cell(from, to))]),
  ]);
}

/** The line of Holdfast releases. It names members unless all that respond run the same one. */
function releaseLines({ rows }: Assessment): string[] {
  const running = rows.filter(({ version, release }) => (version ?? release) !== undefined);
  const releases = [...new Set(running.map(({ release }) => release))];
  const namesOf = (wanted: string): string[] =>
    running.filter(({ release }) => release === wanted).map(({ name }) => name);
  const known = releases
    .filter((release) => release !== undefined)
    .map((release) =>
      releases.length > 1 ? `${release} (${namesOf(release).join(", ")})` : release,
    );
  return known.length === 0 ? [] : [`Holdfast release: ${known.join(", ")}`];
}

/** The line of leader priorities. It is omitted if every member has the default priority. */
function priorityLines({ rows }: Assessment): string[] {
  if (rows.every(({ leaderPriority = PRIORITY_DEFAULT }) => leaderPriority === PRIORITY_DEFAULT))
    return [];
  const priorities = rows.map(({ name, leaderPriority = "-" }) => `${name} ${leaderPriority}`);
  return [`leader priorities: ${priorities.join(", ")}`];
}

const UNDRAIN = "(unused until `holdfast ctl fleet drain --undo HOST`)";

function standbyLines({ standbys, drained }: Assessment): string[] {
  const names = standbys.map(({ name, responds }) => (responds ? name : `${name} (unreachable)`));
  return [
    ...(names.length === 0 ? [] : [`standbys: ${names.sort().join(", ")}`]),
    ...(drained === undefined ? [] : [`drained: ${drained.toSorted().join(", ")} ${UNDRAIN}`]),
  ];
}

function cellsOf(row: MemberRow): string[] {
  return [
    row.name,
    row.id,
    roleText(row),
    row.version ?? "-",
    row.lagSeconds === undefined ? String(row.lagEntries ?? "-") : `${row.lagSeconds}s`,
    bytesText(row.dbBytes),
    secondsText(row.fsyncSeconds),
    secondsText(row.clockOffsetSeconds),
    row.alarms.join(" ") || "-",
  ];
}

/**
 * The role to display. A member that does not respond has the role "silent", which JSON output
 * keeps for compatibility. Text output shows the state of its host instead, or "unreachable".
 */
function roleText({ role, hostState = "unreachable" }: MemberRow): string {
  return role === "silent" ? hostState : role;
}

function stylesOf({ role, alarms }: MemberRow): TextStyle[] {
  if (role === "silent" || role === "no leader") return ["red"];
  if (role === "unstarted" || role === "unknown" || role === "recovering" || alarms.length > 0)
    return ["yellow"];
  return role === "leader" ? ["green"] : [];
}

function summaryOf(found: Assessment): string {
  const { answeringVoters, unknownVoters, voters, failureTolerance, leader, problems } = found;
  const answer = `${answeringVoters} of ${voters} voters respond`;
  const lead = leader === undefined ? "no leader" : `the leader is ${leader}`;
  const isWork = incidentsOf(found.findings).every(({ level }) => level === "progress");
  const toDo = problems.length === 0 ? "no problems found" : isWork ? "in progress:" : "problems:";
  if (found.isForked) return `${answer}, but the cluster has split into two timelines; ${toDo}`;
  if (unknownVoters > 0 && failureTolerance >= 0) {
    const known = leader === undefined ? "" : `; ${lead}`;
    return `${answer}, ${unknownVoters} could not be checked${known}; ${toDo}`;
  }
  // A cluster without a leader tolerates nothing, however many voters respond.
  const isUnknown = found.findings.some(({ state }) => state === "quorum-unknown");
  if (isUnknown || (leader === undefined && failureTolerance >= 0)) {
    return `${answer}, and have no leader; ${toDo}`;
  }
  const tolerance =
    failureTolerance < 0
      ? "no quorum"
      : `${failureTolerance === 0 ? "no" : failureTolerance} more may fail`;
  return `${answer}, ${tolerance}; ${lead}; ${toDo}`;
}

/** The assessment as one line of JSON. Unknown numbers are left out. */
export function healthJson(found: Assessment): string {
  const { rows: members, lines: _, ...rest } = found;
  return `${JSON.stringify({ ...rest, members })}\n`;
}

/** One line for each change between two assessments, prefixed with the time `at`. */
export function changes(before: Assessment, now: Assessment, at: string): string {
  const lines: string[] = [];
  if (now.verdict !== before.verdict) lines.push(`cluster is ${now.verdict}`);
  if (now.leader !== before.leader) {
    lines.push(now.leader === undefined ? "no leader" : `the leader is ${now.leader}`);
  }
  const roles = new Map(before.rows.map((row) => [row.id, row]));
  for (const row of now.rows) {
    const earlier = roles.get(row.id);
    if (earlier === undefined) lines.push(`${row.name} was added: ${roleText(row)}`);
    else if (earlier.role !== row.role) lines.push(`${row.name} is ${roleText(row)}`);
    roles.delete(row.id);
  }
  for (const gone of roles.values()) lines.push(`${gone.name} was removed`);
  const known = new Set(incidentsOf(before.findings).flatMap(incidentLines));
  for (const own of incidentsOf(now.findings).map(incidentLines)) {
    if (own.some((line) => !known.has(line))) lines.push(...own);
  }
  return lines.map((line) => `${at} ${line}\n`).join("");
}

/**
 * Explains why the members could not be listed. Both arrays have one element for each endpoint.
 * `failures` has the endpoint's error. `waiting` has the reasons that the endpoint gave over HTTP
 * for not serving, such as a lost quorum.
 */
export function failureLines(
  failures: readonly Error[],
  waiting: readonly (readonly string[])[],
): string[] {
  // Omit the TLS hint for an endpoint that has answered over HTTP, since TLS is not its problem.
  const lines = failures.map(
    (one, at) => one.message + (waiting[at]?.length ? "" : tlsHintOf(one)),
  );
  return [...lines, ...new Set(waiting.flat())];
}
