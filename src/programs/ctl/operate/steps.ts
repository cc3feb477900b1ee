/**
 * The steps that `member replace` and `rolling-restart` share: connecting, transferring leadership,
 * and waiting for a member to catch up.
 */
import { chooseSuccessor } from "#quorum";
import { object, parseAs, string } from "#schema";
import { type Client, isRefusal } from "#client";
import type { Context } from "../context.ts";
import { CliError, type CliIo } from "#cli";
import { clusterReaderOf } from "../health/cluster-reader.ts";
import { type ClusterReader, listByMajority } from "#health-report";
import { LEADER_RELEASE } from "../priority/methods.ts";
import { type ClusterView, isServing, lagOf, type PolledMember, viewOf, votersOf } from "./view.ts";
import { type Found, waitFor } from "./wait.ts";

/** The dependencies of a command that replaces or restarts members. */
export interface Operation {
  readonly io: CliIo;
  readonly reader: ClusterReader;
  readonly actions: MemberActions;
  /** The timeout of each wait and of each `--exec` command. */
  readonly timeoutMs: number;
}

/**
 * The maximum number of attempts to transfer leadership. The first attempt may time out while the
 * target member catches up.
 */
const MOVES_MAX = 3;

/** Calls directed at one specific member. */
export interface MemberActions {
  /** Transfers leadership to `target`. `endpoint` must be the current leader's endpoint. */
  moveLeader(endpoint: string, target: bigint): Promise<void>;
  /** Lets leader priorities choose the leader again. `moveLeader` suspends them. */
  releaseLeader(endpoint: string): Promise<void>;
  /** Resolves when the member can answer a linearizable read. */
  readAt(endpoint: string): Promise<void>;
  /** The Holdfast version from `/version`; undefined for other servers. */
  releaseAt(endpoint: string): Promise<string | undefined>;
}

/** A short timeout, so that a dead member does not delay polling the others. */
const POLL_TIMEOUT_MS = 2_000;

/**
 * Connects for a replacement or a rolling restart. The client is switched to the endpoints of all
 * voters, since the endpoints that the user gave may be about to go down. Rejects if no endpoint
 * can list the members. `cluster` in the result is the cluster ID in hex.
 */
export async function openOperation(context: Context, timeoutMs: number) {
  const client = await context.client();
  const { header, members } = await listByMajority(client, context.timeoutMs);
  const voters = members.filter(({ isLearner }) => !isLearner);
  const urls = voters.flatMap(({ clientUrls }) => clientUrls);
  if (urls.length > 0) client.setEndpoints(urls);
  const list = () => listByMajority(client, POLL_TIMEOUT_MS);
  const reader = { ...clusterReaderOf(context, client, POLL_TIMEOUT_MS), list };
  const actions = memberActionsOf(client, reader, context.timeoutMs);
  const operation: Operation = { io: context.io, reader, actions, timeoutMs };
  return { operation, client, cluster: header.clusterId.toString(16) };
}

const VERSION_PAGE = object({ holdfast: string });

function memberActionsOf(client: Client, reader: ClusterReader, timeoutMs: number): MemberActions {
  return {
    moveLeader: async (endpoint, target) => {
      await client.at(endpoint).moveLeader(target, { timeoutMs });
    },
    releaseLeader: async (endpoint) => {
      await client.unary(LEADER_RELEASE, undefined, { endpoint, timeoutMs });
    },
    readAt: async (endpoint) => {
      try {
        await client.kv.get("health", { endpoint, timeoutMs, failFast: true });
      } catch (error) {
        // "Permission denied" still proves that the linearizable read reached a quorum.
        if (!isRefusal(error, "PermissionDenied")) throw error;
      }
    },
    releaseAt: async (endpoint) =>
      parseAs(VERSION_PAGE, await reader.get(`${endpoint}/version`))?.holdfast,
  };
}

/** Prints a progress line. */
export function tell(io: CliIo, line: string): void {
  io.stdout(`${line}\n`);
}

/**
 * Transfers leadership to a healthy voter, and waits until all responding voters follow a new
 * leader. Throws CliError if there is no candidate. Leader priorities are then suspended until
 * `releaseLeadership`.
 */
export async function moveLeadership(
  operation: Operation,
  view: ClusterView,
  restartsDue: readonly PolledMember[] = [],
): Promise<void> {
  const { leader } = view;
  const candidates = votersOf(view).filter((one) => one !== leader && isServing(view, one));
  const target = chooseSuccessor(candidates, (one) => ({
    priority: one.priority,
    isRestartDue: restartsDue.includes(one),
    lag: lagOf(view, one),
  }));
  if (leader === undefined || target === undefined) {
    throw new CliError("cannot transfer leadership: no other voting member responds");
  }
  const { io, reader, actions, timeoutMs } = operation;
  let tries = 0;
  const hint = "an election may be in progress; run the same command to resume";
  const what = `waiting for ${target.name} to lead`;
  await waitFor(io, { what, timeoutMs, hint }, async () => {
    const now = await viewOf(reader);
    const voters = votersOf(now).filter(({ status }) => status !== undefined);
    const isDone =
      now.leader !== undefined &&
      now.leader.member.id !== leader.member.id &&
      voters.every((one) => isServing(now, one));
    if (isDone) return { is: "done", value: undefined };
    let why = "leadership was not transferred";
    if (now.leader?.member.id === leader.member.id && tries < MOVES_MAX) {
      tries += 1;
      const endpoint = leader.member.clientUrls[0] ?? "";
      await actions.moveLeader(endpoint, target.member.id).catch((error: Error) => {
        why = `${why}: ${error.message}`;
      });
    }
    return { is: "waiting", why };
  });
  tell(io, `   ${target.name} took over leadership from ${leader.name}`);
}

/** Re-enables leader priorities after `moveLeadership`. A failure is printed, not thrown. */
export async function releaseLeadership(
  { io, actions }: Operation,
  { leader }: ClusterView,
): Promise<void> {
  if (leader?.isHeld !== true) return;
  const line = await actions.releaseLeader(leader.member.clientUrls[0] ?? "").then(
    () => "priorities choose the leader again",
    (error: Error) =>
      `${leader.name} stays the leader whatever the priorities (${error.message}); ` +
      "run `holdfast ctl member priority --release`",
  );
  tell(io, `   ${line}`);
}

/**
 * Tracks whether a member has caught up after starting. The target is the leader's commit index
 * when the member is first seen following the leader. Create an instance each time a member starts,
 * and poll `check`.
 */
export class CatchUp {
  #target: number | undefined;
  #from = 0;

  /**
   * Checks whether the member has reached the target index. A voter must also answer a linearizable
   * read; learners cannot serve those.
   */
  async check(
    { actions }: Operation,
    view: ClusterView,
    member: PolledMember,
  ): Promise<Found<PolledMember>> {
    const { name, status } = member;
    if (status === undefined) return { is: "waiting", why: `${name} does not respond` };
    if (!isServing(view, member)) {
      return { is: "waiting", why: `${name} does not follow the leader yet` };
    }
    this.#target ??= view.committed;
    if (this.#from === 0) this.#from = status.raftAppliedIndex;
    const target = this.#target;
    if (status.raftAppliedIndex < target) {
      const missing = target - status.raftAppliedIndex;
      const why = `${name} has yet to apply ${missing} of the entries committed when it came up`;
      const done = status.raftAppliedIndex - this.#from;
      return { is: "waiting", why, done, total: target - this.#from };
    }
    if (!status.isLearner) {
      try {
        await actions.readAt(member.member.clientUrls[0] ?? "");
      } catch (error) {
        return { is: "waiting", why: `${name} cannot be read from: ${(error as Error).message}` };
      }
    }
    return { is: "done", value: member };
  }
}
