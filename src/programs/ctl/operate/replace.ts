/**
 * Replaces a member: check quorum, remove, add, start, catch up, promote. Each step is derived from
 * the cluster's current state, so an interrupted run resumes where it stopped.
 */
import { sharesUrl } from "#base";
import { type Client, isRefusal } from "#client";
import { Code } from "#errors";
import { badArgs, CliError, Exit } from "#cli";
import { hostCommand, hostOf, runOnHost } from "./host-command.ts";
import type { Notes } from "./notes.ts";
import {
  nextStep,
  quorumProblem,
  type ReplaceNotes,
  type ReplaceStep,
  startVariables,
} from "./replace-plan.ts";
import { CatchUp, moveLeadership, type Operation, releaseLeadership, tell } from "./steps.ts";
import { type ClusterView, type PolledMember, viewOf } from "./view.ts";
import { type Found, waitFor } from "./wait.ts";

export interface ReplaceOptions extends Operation {
  readonly oldId: bigint;
  /** The new member's name and peer URLs. If empty, those of the old member are used. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly isVoter: boolean;
  /**
   * The shell command that starts the new member. If it is empty, the operator starts the member by
   * hand.
   */
  readonly exec: string;
  readonly notes: Notes<ReplaceNotes>;
  readonly changes: MemberChanges;
}

/** The calls that change the members. */
export interface MemberChanges {
  remove(id: bigint): Promise<void>;
  add(peerUrls: readonly string[], isLearner: boolean): Promise<void>;
  /** Resolves to false if the learner has not caught up yet. */
  promote(id: bigint): Promise<boolean>;
}

export function memberChangesOf(client: Client, timeoutMs: number): MemberChanges {
  const { cluster } = client;
  const options = { timeoutMs };
  return {
    remove: async (id) => void (await cluster.memberRemove(id, options)),
    add: async (peerUrls, isLearner) => {
      await cluster.memberAdd(peerUrls, { isLearner, ...options });
    },
    promote: async (id) => {
      try {
        await cluster.memberPromote(id, options);
        return true;
      } catch (error) {
        if (isRefusal(error, "MemberLearnerNotReady")) return false;
        throw error;
      }
    },
  };
}

/** How long to wait for a leader to be elected, with a margin over a normal election. */
const ELECTION_MS = 10_000;

export class Replacement {
  readonly #options: ReplaceOptions;
  /** The new member's name, peer URLs and role, once resolved. */
  #wanted: ReplaceNotes | undefined;
  #isCaughtUp = false;
  #hasMovedLeadership = false;

  constructor(options: ReplaceOptions) {
    this.#options = options;
  }

  /** Describes the remaining steps, without changing anything. */
  async plan(): Promise<string> {
    const view = await viewOf(this.#options.reader);
    const wanted = this.#resolveWanted(view);
    const step = this.#step(view, wanted);
    if (step.is === "remove") await this.#untilQuorum();
    const { isVoter, exec, oldId } = this.#options;
    const urls = wanted.peerUrls.join(",");
    const start = exec === "" ? "start it there by hand" : `on its host: ${exec}`;
    const all: readonly (readonly [ReplaceStep["is"], string])[] = [
      ["remove", `remove member ${oldId.toString(16)} (${wanted.name})`],
      ["add", `add ${urls} as a ${roleOf(wanted, isVoter)}`],
      ["start", `move its old data directory aside and ${start}`],
      ["catch up", "wait until it has caught up with the leader"],
      ["promote", "promote it to a voting member"],
    ];
    const rows = isVoter || wanted.isLearner ? all.slice(0, -1) : all;
    const at = step.is === "done" ? rows.length : rows.findIndex(([is]) => is === step.is);
    return rows
      .map(([, text], row) => (row < at ? `-  done: ${text}\n` : `${row + 1}. ${text}\n`))
      .join("");
  }

  /** Replaces the member. Throws CliError at the first failure; a later run resumes from there. */
  async run(): Promise<void> {
    const { reader, io, notes } = this.#options;
    const wanted = this.#resolveWanted(await viewOf(reader));
    for (;;) {
      const view = await viewOf(reader);
      const step = this.#step(view, wanted);
      if (step.is === "done") {
        notes.remove();
        if (this.#hasMovedLeadership) await releaseLeadership(this.#options, view);
        const { fresh } = step;
        const does = fresh.member.isLearner ? "learns" : "votes";
        return tell(io, `${fresh.name} ${does} as member ${fresh.id}; the replacement is complete`);
      }
      await this.#do(step, view, wanted);
    }
  }

  #step(view: ClusterView, { peerUrls, isLearner }: ReplaceNotes): ReplaceStep {
    const { oldId } = this.#options;
    return nextStep(view, { oldId, peerUrls, isLearner, isCaughtUp: this.#isCaughtUp });
  }

  /**
   * Determines the new member's name, peer URLs and role. Flags take precedence, then the state
   * file of an interrupted run, then the old member's settings.
   */
  #resolveWanted({ members }: ClusterView): ReplaceNotes {
    if (this.#wanted !== undefined) return this.#wanted;
    const { oldId, name, peerUrls, isVoter, notes } = this.#options;
    const { member: old, isReplica: wasReplica } =
      members.find(({ member }) => member.id === oldId) ?? {};
    const noted = notes.read();
    const urls = peerUrls.length > 0 ? peerUrls : (noted?.peerUrls ?? old?.peerUrls ?? []);
    if (urls.length === 0) {
      throw badArgs(
        `there is no member ${oldId.toString(16)}, ` +
          `and no record of its removal in ${notes.path}; ` +
          "check the ID with `etcdctl member list`. If it was removed, give --name and --peer-urls",
      );
    }
    const known = members.find(({ member }) => sharesUrl(member.peerUrls, urls));
    const called = name || noted?.name || old?.name || known?.member.name || "";
    if (called === "") throw badArgs("the new member needs a name: --name");
    const isLearner = !isVoter && (noted?.isLearner ?? old?.isLearner ?? false);
    const isReplica = isLearner && (noted?.isReplica ?? wasReplica) === true;
    this.#wanted = { name: called, peerUrls: urls, isLearner, ...(isReplica && { isReplica }) };
    return this.#wanted;
  }

  async #do(step: ReplaceStep, view: ClusterView, wanted: ReplaceNotes): Promise<void> {
    const { io, changes, isVoter, notes } = this.#options;
    switch (step.is) {
      case "remove": {
        await this.#untilQuorum();
        if (step.old === view.leader) {
          this.#hasMovedLeadership = true;
          return await moveLeadership(this.#options, view);
        }
        notes.write(wanted);
        await this.#change("remove", () => changes.remove(step.old.member.id));
        return tell(io, `1. removed member ${step.old.id} (${step.old.name})`);
      }
      case "add":
        await this.#change("add", () => changes.add(wanted.peerUrls, !isVoter));
        return tell(io, `2. added ${wanted.peerUrls.join(",")} as a ${roleOf(wanted, isVoter)}`);
      case "start":
        return await this.#start(step.fresh, view, wanted);
      case "catch up":
        await this.#catchUp(step.fresh.member.id, step.fresh.name);
        this.#isCaughtUp = true;
        return tell(io, `4. ${step.fresh.name} has caught up with the leader`);
      case "promote":
        await this.#promote(step.fresh);
        return tell(io, `5. member ${step.fresh.id} is now a voting member`);
      case "done":
    }
  }

  /** Waits briefly for quorum: if the lost member was the leader, an election is under way. */
  async #untilQuorum(): Promise<void> {
    const { io, reader, oldId, timeoutMs } = this.#options;
    const hint = "restart them; if they are permanently lost, see `holdfast disaster --help`";
    const limits = { timeoutMs: Math.min(timeoutMs, ELECTION_MS), hint };
    await waitFor(io, { what: "waiting for a majority", ...limits }, async () => {
      const view = await viewOf(reader);
      const old = view.members.find(({ member }) => member.id === oldId);
      const why = old === undefined ? undefined : quorumProblem(view, old);
      return why === undefined ? { is: "done", value: undefined } : { is: "waiting", why };
    });
  }

  /**
   * Makes a membership change, with retries: the cluster refuses such a change until its members
   * have been connected for 5 s.
   */
  async #change(is: "remove" | "add", change: () => Promise<void>): Promise<void> {
    const { io, reader, oldId, timeoutMs } = this.#options;
    const hint = "see `holdfast health`; run the same command to resume";
    const wanted = this.#wanted as ReplaceNotes;
    await waitFor(io, { what: `waiting to ${is}`, timeoutMs, hint }, async () => {
      // An earlier attempt may have been applied although it got no response.
      const view = await viewOf(reader);
      const now = nextStep(view, { oldId, ...wanted, isCaughtUp: false });
      if (now.is !== is) return { is: "done", value: undefined };
      try {
        await change();
        return { is: "done", value: undefined };
      } catch (error) {
        if (!isTransient(error)) throw new CliError((error as Error).message, Exit.ERROR, error);
        return { is: "waiting", why: `the cluster refuses to ${is}: ${(error as Error).message}` };
      }
    });
  }

  async #start(fresh: PolledMember, view: ClusterView, wanted: ReplaceNotes): Promise<void> {
    const { io, exec } = this.#options;
    const { name, isReplica } = wanted;
    const { member } = fresh;
    const all = view.members.map((one) => one.member);
    const variables: Record<string, string> = {
      ...startVariables(all, member, name),
      ...(isReplica === true && { ETCD_REPLICA: "true" }),
    };
    if (exec === "") tell(io, startText(hostOf(member.peerUrls[0] ?? ""), variables));
    else {
      const more = { c: variables["ETCD_INITIAL_CLUSTER"] ?? "" };
      const command = hostCommand(exec, { ...member, name }, more);
      tell(io, `3. ${command}`);
      await runOnHost(io, command, this.#options.timeoutMs);
    }
    await this.#wait(name, member.id, (_, now) =>
      now.member.name === ""
        ? { is: "waiting", why: `${name} has not started at ${member.peerUrls.join(", ")}` }
        : { is: "done", value: now },
    );
    tell(io, `   ${name} has started`);
  }

  async #catchUp(id: bigint, name: string): Promise<void> {
    const catchUp = new CatchUp();
    await this.#wait(name, id, (view, now) => catchUp.check(this.#options, view, now));
  }

  async #promote({ member, name }: PolledMember): Promise<void> {
    const { changes } = this.#options;
    await this.#wait(name, member.id, async (_, now) => {
      if (!now.member.isLearner) return { is: "done", value: now };
      try {
        if (await changes.promote(member.id)) return { is: "done", value: now };
      } catch (error) {
        if (!isTransient(error)) throw new CliError((error as Error).message, Exit.ERROR, error);
      }
      return { is: "waiting", why: `${name} is not in sync with the leader yet` };
    });
  }

  async #wait(
    name: string,
    id: bigint,
    check: (
      view: ClusterView,
      now: PolledMember,
    ) => Found<PolledMember> | Promise<Found<PolledMember>>,
  ): Promise<void> {
    const { io, reader, timeoutMs } = this.#options;
    const hint = "check its log; run the same command to resume";
    await waitFor(io, { what: `waiting for ${name}`, timeoutMs, hint }, async () => {
      const view = await viewOf(reader);
      const now = view.members.find(({ member }) => member.id === id);
      if (now === undefined)
        throw new CliError(`${name} is no longer a member; start the replacement again`);
      return await check(view, now);
    });
  }
}

/**
 * Whether a retry may succeed. Such errors occur when members have only just connected, during an
 * election, or when a response is lost.
 */
function isTransient(error: unknown): boolean {
  const { code } = error as { code?: number };
  return code === Code.UNAVAILABLE || code === Code.DEADLINE_EXCEEDED;
}

function startText(host: string, variables: Readonly<Record<string, string>>): string {
  const rows = Object.entries(variables).map(([name, value]) => `     ${name}="${value}"`);
  return [
    `3. Now on ${host}: stop the old member, move its data directory aside, and start it with`,
    ...rows,
    "   Under systemd, append these to /etc/holdfast/holdfast.env and run: " +
      "systemctl start holdfast",
    "   Set up a new host first (docs/operating/cluster.md#under-systemd).",
  ].join("\n");
}

function roleOf({ isReplica }: ReplaceNotes, isVoter: boolean): string {
  if (isVoter) return "voter";
  return isReplica === true ? "replica, which needs --replica" : "learner";
}
