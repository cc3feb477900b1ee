/** Formats a health assessment as text or JSON, and the changes between two assessments. */
import { type Assessment, bytesText, type MemberRow, secondsText } from "#health-report";

const HEAD = ["MEMBER", "ID", "ROLE", "VERSION", "LAG", "DB SIZE", "FSYNC", "CLOCK", "ALARMS"];
const MARK = "! ";

const BOLD = "1";
const RED = "31";
const GREEN = "32";
const YELLOW = "33";

export interface ReportStyle {
  readonly hasColours: boolean;
  /** The terminal width, at which the table and the summary are cut. */
  readonly columns: number;
}

/** The member table, the failure tolerance and the list of problems. */
export function reportText(found: Assessment, style: ReportStyle): string {
  const cells = found.rows.map(cellsOf);
  const widths = HEAD.map((head, at) => {
    return Math.max(head.length, ...cells.map((row) => (row[at] as string).length));
  });
  const line = (row: readonly string[]): string =>
    row
      .map((cell, at) => cell.padEnd(widths[at] as number))
      .join("  ")
      .trimEnd();
  const cut = (text: string): string => text.slice(0, style.columns).trimEnd();
  const paint = (code: string, text: string): string =>
    style.hasColours && code !== "" ? `\x1b[${code}m${text}\x1b[0m` : text;
  const rows = found.rows.map((row, at) => paint(colourOf(row), cut(line(cells[at] as string[]))));
  const summary = cut(summaryOf(found));
  return [
    paint(BOLD, cut(line(HEAD))),
    ...rows,
    "",
    paint(
      found.failureTolerance < 0
        ? RED
        : found.failureTolerance === 0 && found.voters > 1
          ? YELLOW
          : "",
      summary,
    ),
    ...found.problems.map((problem) => paint(YELLOW, `${MARK}${problem}`)),
    "",
  ].join("\n");
}

function cellsOf(row: MemberRow): string[] {
  return [
    row.name,
    row.id,
    roleText(row),
    row.version ?? "-",
    row.lagEntries === undefined ? "-" : String(row.lagEntries),
    bytesText(row.dbBytes),
    secondsText(row.fsyncSeconds),
    secondsText(row.clockSeconds),
    row.alarms.join(" ") || "-",
  ];
}

/** JSON keeps the released name of this role. */
function roleText({ role }: MemberRow): string {
  return role === "silent" ? "unreachable" : role;
}

function colourOf({ role, alarms }: MemberRow): string {
  if (role === "silent" || role === "no leader") return RED;
  if (role === "unstarted" || role === "unknown" || role === "recovering" || alarms.length > 0)
    return YELLOW;
  return role === "leader" ? GREEN : "";
}

function summaryOf(found: Assessment): string {
  const { answeringVoters, unknownVoters, voters, failureTolerance, leader, problems } = found;
  const answer = `${answeringVoters} of ${voters} voters respond`;
  const lead = leader === undefined ? "no leader" : `the leader is ${leader}`;
  const toDo = problems.length === 0 ? "no problems found" : "problems:";
  if (unknownVoters > 0 && failureTolerance >= 0) {
    const known = leader === undefined ? "" : `; ${lead}`;
    return `${answer}, ${unknownVoters} could not be checked${known}; ${toDo}`;
  }
  const tolerance =
    failureTolerance < 0
      ? "no quorum"
      : `${failureTolerance === 0 ? "no" : failureTolerance} more may fail`;
  return `${answer}, ${tolerance}; ${lead}; ${toDo}`;
}

/** One object, one line. Numbers that are not known are left out. */
export function healthJson(found: Assessment): string {
  const finite = (value: number | undefined): number | undefined => {
    return value === undefined || Number.isFinite(value) ? value : Number.MAX_VALUE;
  };
  const members = found.rows.map((row) => ({ ...row, fsyncSeconds: finite(row.fsyncSeconds) }));
  const { rows: _, ...rest } = found;
  // The names of these fields up to 0.2.0.
  const aliases = { spare: found.failureTolerance, troubles: found.problems };
  return `${JSON.stringify({ ...rest, members, ...aliases })}\n`;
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
  const known = new Set(before.problems);
  for (const problem of now.problems) if (!known.has(problem)) lines.push(`${MARK}${problem}`);
  return lines.map((line) => `${at} ${line}\n`).join("");
}
