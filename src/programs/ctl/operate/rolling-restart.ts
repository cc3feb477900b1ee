/** Restarts the members one after the other while the others serve. */
import { plural } from "#base";
import { CliError } from "#cli";
import { hostCommand, runOnHost } from "./host-command.ts";
import type { Notes } from "./notes.ts";
import {
  checkOthers,
  checkMajority,
  inOrder,
  isRestarted,
  isSkipped,
  NOTES_MS_MAX,
  notesOfTurn,
  type RollingNotes,
  problemOfOthers,
  UNKNOWN_START,
} from "./rolling-plan.ts";
import { CatchUp, moveLeadership, type Operation, releaseLeadership, tell } from "./steps.ts";
import { type ClusterView, type PolledMember, viewOf } from "./view.ts";
import { type Found, waitFor } from "./wait.ts";

export interface RollingOptions extends Operation {
  readonly exec: string;
  /**
   * The version to upgrade to. Members that already run it are skipped. If it is empty, versions
   * are not checked.
   */
  readonly expectVersion: string;
  readonly notes: Notes<RollingNotes>;
}

/** How long to wait for the other members to become healthy, as after a leader change. */
const SETTLE_MS = 15_000;

export class RollingRestart {
  readonly #options: RollingOptions;

  constructor(options: RollingOptions) {
    this.#options = options;
  }

  /** The plan as it would be carried out now; nothing is changed. */
  async plan(): Promise<string> {
    const view = await viewOf(this.#options.reader);
    const notes = this.#notes(view);
    const { turns, done } = await this.#turns(view, notes);
    checkOthers(view, unfinished(view, notes));
    for (const turn of turns) checkMajority(view, turn);
    const lines = turns.map((one, at) => {
      const role = one === view.leader ? "leader: leadership is transferred first" : roleOf(one);
      return `${at + 1}. ${one.name} (${role}): ${hostCommand(this.#options.exec, one.member)}`;
    });
    const passed = done.map((one) => `-  ${one.name}: already done`);
    const rule = "Each member must catch up with the leader before the next one restarts.";
    const all = [...passed, ...skippedLines(view), ...lines, ...(turns.length > 1 ? [rule] : [])];
    return `${all.join("\n")}\n`;
  }

  /** Restarts the members. Throws CliError at the first failure; a later run resumes from there. */
  async run(): Promise<void> {
    const { reader, io } = this.#options;
    let notes = this.#notes(await viewOf(reader));
    const restarted: string[] = [];
    let hasMoved = false;
    let skipped: string[] = [];
    for (;;) {
      const { view, turns, done, turn } = await this.#next(notes);
      if (restarted.length === 0) {
        for (const one of done)
          if (one.id !== notes.current) tell(io, `-  ${one.name}: already done`);
      }
      if (turn === undefined) {
        // A leadership transfer suspends leader priorities. Turn them back on if the transfer was
        // made by this run, or by the interrupted run that it resumes.
        const isOurs = hasMoved || (view.leader !== undefined && isRestarted(notes, view.leader));
        if (isOurs) await releaseLeadership(this.#options, view);
        skipped = skippedLines(view);
        break;
      }
      const isDone = done.includes(turn);
      if (turn === view.leader && !isDone) {
        await moveLeadership(this.#options, view, turns);
        hasMoved = true;
        continue;
      }
      checkMajority(view, turn);
      notes = this.#write(isDone ? { ...notes, current: turn.id } : notesOfTurn(notes, turn));
      if (isDone) tell(io, `-> ${turn.name}: already restarted`);
      else await this.#execute(view, turn);
      await this.#untilBack(turn, notes);
      const { current: _, ...rest } = notes;
      notes = this.#write(rest);
      restarted.push(turn.name);
    }
    this.#options.notes.remove();
    const all = plural(restarted.length, "member");
    for (const line of skipped) tell(io, line);
    const each = skipped.length === 0 ? "every member" : "each";
    tell(io, `${all} restarted; ${each} has caught up with the leader`);
  }

  /**
   * Picks the next member to restart, and waits until all other members are healthy. Throws
   * CliError on timeout.
   */
  async #next(notes: RollingNotes) {
    const { io, reader, timeoutMs } = this.#options;
    const hint = "run the same command to resume";
    const limits = { timeoutMs: Math.min(timeoutMs, SETTLE_MS), hint };
    return await waitFor(io, { what: "waiting for the others", ...limits }, async () => {
      const view = await viewOf(reader);
      const { turns, done } = await this.#turns(view, notes);
      const turn = unfinished(view, notes) ?? turns[0];
      const why = problemOfOthers(view, turn?.id === notes.current ? turn : undefined);
      if (turn !== undefined && why !== undefined) return { is: "waiting", why };
      return { is: "done", value: { view, turns, done, turn } };
    });
  }

  /** Loads the state of an unfinished run, or creates it for a new one. */
  #notes(view: ClusterView): RollingNotes {
    const { io, exec, notes: file } = this.#options;
    const cluster = clusterOf(view);
    const found = file.read();
    if (found !== undefined && Date.now() - found.writtenMs > NOTES_MS_MAX) {
      const written = new Date(found.writtenMs).toISOString();
      tell(
        io,
        `${file.path} was written at ${written} and is too old to resume from; starting over`,
      );
    } else if (found !== undefined) {
      if (found.cluster === cluster && found.exec === exec) return found;
      throw new CliError(
        `${file.path} records another unfinished rolling restart: --exec '${found.exec}' ` +
          `in cluster ${found.cluster}; finish that one, or delete the file`,
      );
    }
    checkOthers(view, undefined);
    for (const one of view.members) checkMajority(view, one);
    const starts = view.members.map((one) => {
      const { id, name, startSeconds, member } = one;
      if (startSeconds !== undefined) return [id, startSeconds] as const;
      // Record an unknown start time for an unreachable replica, instead of failing. The replica is
      // restarted if it comes back before the run ends.
      if (isSkipped(view, one)) return [id, UNKNOWN_START] as const;
      const url = `${member.clientUrls[0] ?? ""}/metrics`;
      throw new CliError(
        `${name}: ${url} does not report the process start time, so there is no way to ` +
          "verify that it was restarted. Does the member serve HTTP elsewhere " +
          "(--listen-client-http-urls)? Then restart " +
          "one member after the other by hand, checking `holdfast health` after each",
      );
    });
    return { cluster, exec, writtenMs: Date.now(), startSeconds: Object.fromEntries(starts) };
  }

  #write(notes: RollingNotes): RollingNotes {
    const written = { ...notes, writtenMs: Date.now() };
    this.#options.notes.write(written);
    return written;
  }

  async #turns(
    view: ClusterView,
    notes: RollingNotes,
  ): Promise<{ readonly turns: PolledMember[]; readonly done: PolledMember[] }> {
    const areDone = await Promise.all(view.members.map((one) => this.#isDone(notes, one)));
    return {
      turns: inOrder(
        view,
        view.members.filter((one, at) => areDone[at] === false && !isSkipped(view, one)),
      ),
      done: view.members.filter((_, at) => areDone[at]),
    };
  }

  /**
   * Whether the rolling restart is finished with this member. If a version is expected, the member
   * must run that version; otherwise its start time must have changed. Rejects if the member
   * responds to Status but its /version cannot be fetched.
   */
  async #isDone(notes: RollingNotes, one: PolledMember): Promise<boolean> {
    const { expectVersion, actions } = this.#options;
    if (expectVersion === "") return isRestarted(notes, one);
    if (one.status === undefined) return false;
    if (one.status.version === expectVersion) return true;
    if (one.release !== undefined) return one.release === expectVersion;
    return (await actions.releaseAt(one.member.clientUrls[0] ?? "")) === expectVersion;
  }

  async #execute(view: ClusterView, turn: PolledMember): Promise<void> {
    const { io, exec, timeoutMs } = this.#options;
    const command = hostCommand(exec, turn.member);
    tell(io, `-> ${turn.name} (${turn === view.leader ? "leader" : roleOf(turn)}): ${command}`);
    await runOnHost(io, command, timeoutMs);
  }

  async #untilBack(turn: PolledMember, notes: RollingNotes): Promise<void> {
    const { io, timeoutMs } = this.#options;
    const catchUp = new CatchUp();
    const hint =
      `check its log, on ${turn.member.peerUrls.join(", ")}; ` +
      "no other member was touched; run the same command to resume";
    const what = `waiting for ${turn.name}`;
    const back = await waitFor(io, { what, timeoutMs, hint }, () =>
      this.#checkRestarted(turn, notes, catchUp),
    );
    tell(io, `   ${turn.name} is back and has applied entry ${back.status?.raftAppliedIndex}`);
  }

  async #checkRestarted(
    turn: PolledMember,
    notes: RollingNotes,
    catchUp: CatchUp,
  ): Promise<Found<PolledMember>> {
    const view = await viewOf(this.#options.reader);
    const now = view.members.find(({ id }) => id === turn.id);
    if (now === undefined) throw new CliError(`${turn.name} is no longer a member`);
    const isDone = await this.#isDone(notes, now);
    if (now.status !== undefined && !isDone && !isRestarted(notes, now)) {
      const began = new Date((notes.startSeconds[turn.id] ?? 0) * 1000).toISOString();
      return { is: "waiting", why: `${turn.name} is still the process that started at ${began}` };
    }
    const found = await catchUp.check(this.#options, view, now);
    if (found.is === "waiting" || isDone) return found;
    throw new CliError(
      `${turn.name} came back with version ${now.status?.version}, ` +
        `expected ${this.#options.expectVersion}: is the new program installed on its host? ` +
        "No other member was touched, and the same command restarts it again",
    );
  }
}

/** The member whose restart was begun but not completed, by this run or an earlier one. */
function unfinished(view: ClusterView, { current }: RollingNotes): PolledMember | undefined {
  return current === undefined ? undefined : view.members.find(({ id }) => id === current);
}

function skippedLines(view: ClusterView): string[] {
  const skipped = view.members.filter((one) => isSkipped(view, one));
  return skipped.map(
    ({ name }) => `-  ${name}: this replica is down or cut off; restart it by hand`,
  );
}

function roleOf({ member, isReplica }: PolledMember): string {
  if (isReplica) return "replica";
  return member.isLearner ? "learner" : "follower";
}

function clusterOf({ members }: ClusterView): string {
  const status = members.find((one) => one.status !== undefined)?.status;
  if (status === undefined) throw new CliError("no member responds: see `holdfast health`");
  return status.header.clusterId.toString(16);
}
