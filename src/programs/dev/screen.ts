/**
 * The output of `holdfast dev`: a live table on a terminal, and otherwise a line for each event.
 */
import { allowsColors, eraseLines } from "#base";
import { columns, styled, type TextStyle } from "#cli";
import type { StatusResponse } from "#client";
import type { ChildState } from "./child-member.ts";

export interface ScreenRow {
  readonly name: string;
  readonly pid: number | undefined;
  readonly clientPort: number;
  readonly state: ChildState;
  readonly status: StatusResponse | undefined;
  /** Whether this is a fleet host that runs no member. */
  readonly isStandby?: boolean;
  /** For a replica, the time since it last had every committed write. */
  readonly lagSeconds?: number | undefined;
  /** The member's site as it is shown; undefined in a cluster without sites. */
  readonly site?: string | undefined;
}

export interface ScreenOutput {
  readonly isTTY?: boolean;
  /** The terminal's width. */
  readonly columns?: number;
  write(text: string): unknown;
}

const HEAD = ["member", "clients", "pid", "state", "term", "revision", "applied"];

/** The member's current role or state, such as "leader", "follower" or "down". */
export function roleOf({ state, status, isStandby, lagSeconds }: ScreenRow): string {
  if (state !== "running") return state;
  if (status === undefined) return isStandby ? "standby" : "no response";
  if (status.isLearner && lagSeconds === undefined) return "learner";
  if (status.leader === 0n) return "no leader";
  if (status.isLearner) return "replica";
  return status.leader === status.header.memberId ? "leader" : "follower";
}

/** The member that claims leadership in the highest term. */
export function leaderOf(rows: readonly ScreenRow[]): ScreenRow | undefined {
  let leader: ScreenRow | undefined;
  for (const row of rows) {
    if (roleOf(row) !== "leader") continue;
    if ((row.status?.raftTerm ?? 0) >= (leader?.status?.raftTerm ?? 0)) leader = row;
  }
  return leader;
}

export class Screen {
  readonly #output: ScreenOutput;
  readonly #isLive: boolean;
  readonly #hasColours: boolean;
  #drawnLines = 0;
  #lastRoles = new Map<string, string>();
  #lastLeader = "";

  constructor(output: ScreenOutput, environment: Readonly<Record<string, string | undefined>>) {
    this.#output = output;
    this.#isLive = output.isTTY === true && environment["TERM"] !== "dumb";
    this.#hasColours = this.#isLive && allowsColors(environment);
  }

  /** Prints an event, which stays on the screen above the table. */
  say(text: string): void {
    this.#erase();
    this.#output.write(`${text}\n`);
  }

  /** Redraws the table on a terminal. Otherwise prints what has changed. */
  show(rows: readonly ScreenRow[], footer: string): void {
    if (this.#isLive) this.#draw(rows, footer);
    else this.#printChanges(rows);
  }

  #draw(rows: readonly ScreenRow[], footer: string): void {
    const hasReplicas = rows.some(({ lagSeconds }) => lagSeconds !== undefined);
    const cells = rows.map((row) => {
      const { name, clientPort, pid, status, lagSeconds } = row;
      const numbers = [status?.raftTerm, status?.header.revision, status?.raftAppliedIndex];
      return [
        name,
        `127.0.0.1:${clientPort}`,
        String(pid ?? "-"),
        roleOf(row),
        ...numbers.map((number) => String(number ?? "-")),
        ...(hasReplicas ? [lagSeconds === undefined ? "-" : `${lagSeconds}s`] : []),
        ...(row.site === undefined ? [] : [row.site]),
      ];
    });
    const hasSites = rows.some(({ site }) => site !== undefined);
    const titles = [...HEAD, ...(hasReplicas ? ["lag"] : []), ...(hasSites ? ["site"] : [])];
    const [head, ...body] = columns([titles, ...cells])
      .trimEnd()
      .split("\n");
    // Truncate lines: a wrapped one would leave rows behind when the table is erased for a redraw.
    const fit = (text: string): string => text.slice(0, this.#output.columns ?? text.length);
    const lines = [
      "",
      this.#paint(fit(`  ${head}`), ["dim"]),
      ...cells.map((row, at) => this.#paint(fit(`  ${body[at]}`), stylesOf(row[3] as string))),
      "",
      this.#paint(fit(`  ${footer}`), ["dim"]),
    ];
    this.#erase();
    this.#output.write(`${lines.join("\n")}\n`);
    this.#drawnLines = lines.length;
  }

  #erase(): void {
    if (this.#drawnLines > 0) this.#output.write(eraseLines(this.#drawnLines));
    this.#drawnLines = 0;
  }

  #printChanges(rows: readonly ScreenRow[]): void {
    const leader = leaderOf(rows);
    const leading = leader === undefined ? "" : `${leader.name} ${leader.status?.raftTerm}`;
    if (leading !== this.#lastLeader && leader?.status !== undefined) {
      const { raftTerm: term, header, raftAppliedIndex: index } = leader.status;
      this.say(`${leader.name} leads: term ${term}, revision ${header.revision}, applied ${index}`);
    }
    if (leading !== "") this.#lastLeader = leading;
    for (const row of rows) {
      const role = roleOf(row);
      const before = this.#lastRoles.get(row.name);
      this.#lastRoles.set(row.name, role);
      const hasChanged = role !== before && before !== undefined && role !== "leader";
      if (hasChanged && row.state === "running") this.say(`${row.name} is ${wordsOf(role)}`);
    }
  }

  #paint(text: string, styles: TextStyle[]): string {
    return this.#hasColours ? styled(text, ...styles) : text;
  }
}

function wordsOf(role: string): string {
  if (role === "no leader") return "without a leader";
  return role === "no response" ? "not responding" : `a ${role}`;
}

function stylesOf(role: string): TextStyle[] {
  if (role === "leader") return ["bold", "green"];
  if (role === "down") return ["red"];
  return ["follower", "learner", "replica", "standby"].includes(role) ? [] : ["yellow"];
}
