/**
 * Supervises the data of one host, with or without an agent. It asks #recovery for the next step,
 * fences the member, and has the host carry out the rest. All I/O is injected.
 *
 * Invariants:
 * - A member that is fenced or replaced refuses clients, and is not the incumbent.
 * - A host is replaced only by a side that it sees running.
 * - A host leaves for another timeline only after it has recorded that it is replaced.
 */
import { assert, AssertionError, errorText, sharesUrl, toError } from "#base";
import { type Clock, type Logger, type Timers, waitAtMost } from "#io";
import { promised, type RaftMember } from "#member";
import {
  assertAllowed,
  type ClusterRef,
  type DataStep,
  dataStep,
  Fence,
  forkFindings,
  type Hosts,
  nextSeatStep,
  parseId,
  type SeatStep,
  type Wait,
} from "#recovery";
import type { Finding } from "#runbook";
import type { WaitFile } from "./wait-file.ts";

type Member = Pick<RaftMember, "fleet" | "id" | "members" | "onLeaderChange" | "readIndex">;

/** What differs between a host with an agent and one without. */
export interface SupervisedHost {
  /** The facts of all hosts that respond, this one first. */
  hosts(): Hosts;
  /** While the member is being replaced, and deals with its removal itself: the URLs it dials. */
  repairUrls(): readonly string[] | undefined;
  /** Reads the lineage of the stopped member. */
  inspect(): Promise<void>;
  /** Stops the member, and keeps its data. */
  stop(isRemoved: boolean): Promise<void>;
  /** Stores the cluster that replaces this host's, which `hosts` must report from then on. */
  setReplaced(by: ClusterRef | undefined): Promise<void>;
  /** Moves the data aside. */
  leave(step: Extract<DataStep, { kind: "leave" }>): Promise<void>;
  /** Ends the process with a fatal error. */
  fail(error: Error): void;
}

export interface SupervisorOptions {
  readonly electionTimeoutMs: number;
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
}

interface Running {
  readonly member: Member;
  readonly fence: Fence;
  readonly waitFile: Pick<WaitFile, "save" | "waitOf">;
  stopWatching(): void;
}

export class Supervisor {
  readonly #host: SupervisedHost;
  readonly #options: SupervisorOptions;
  #running: Running | undefined;
  #isChangingMembers = false;

  constructor(host: SupervisedHost, options: SupervisorOptions) {
    this.#host = host;
    this.#options = options;
  }

  /** Whether the member serves clients, so that a side that starts now must wait. */
  get isIncumbent(): boolean {
    return this.#running?.fence.isIncumbent(this.#options.clock.monotonicMs()) === true;
  }

  get waitsFor(): Wait | undefined {
    return this.#running?.fence.wait;
  }

  /** Supervises a member that has just opened. Call it before the member serves any client. */
  attach(member: Member, waitFile: Running["waitFile"]): void {
    assert(this.#running === undefined, "a host runs one member at a time");
    // A side that wins an election must not serve until the next poll finds that it has to wait.
    const stopWatching = member.onLeaderChange(() => {
      try {
        this.review();
      } catch (error) {
        this.#host.fail(toError(error));
      }
    });
    const fence = new Fence(this.#options.electionTimeoutMs, waitFile.waitOf(member.id));
    this.#running = { member, fence, waitFile, stopWatching };
    member.fleet.showHosts(() => this.#host.hosts());
    this.review();
  }

  /** Call it before the member closes. The member stays fenced if it is. */
  detach(): void {
    this.#running?.stopWatching();
    this.#running?.member.fleet.showHosts(undefined);
    this.#running = undefined;
  }

  /** Decides from the latest facts, fences the member or lifts its fence, and returns the step. */
  review(): DataStep {
    const hosts = this.#host.hosts();
    const step = dataStep(hosts, this.#host.repairUrls());
    if (this.#running === undefined) return step;
    const { member, fence } = this.#running;
    const reason = fence.update(step, hosts[0], this.#options.clock.monotonicMs());
    member.fleet.fence(reason);
    if (step.kind === "fence" || hosts[0].replacedBy !== undefined)
      assert(member.fleet.isFenced() && !this.isIncumbent, "a side that waits serves no client");
    return step;
  }

  /** Carries out the step that `review` has just returned. Calls must not overlap. */
  async carryOut(step: DataStep): Promise<void> {
    const host = this.#host;
    assertAllowed(step, host.hosts());
    switch (step.kind) {
      case "none":
      case "wait":
        return;
      case "fence":
        return this.#saveWait();
      case "run":
        this.#makeSeat();
        return this.#saveWait();
      case "inspect":
        return host.inspect();
      case "suspend":
        this.#options.logger.warn("stopping the member", { reason: step.reason });
        return host.stop(false);
      case "stop-removed":
        return host.stop(true);
      case "set-replaced":
        return this.#setReplaced(step.by);
      case "leave":
        return host.leave(step);
    }
  }

  findings(): Finding[] {
    return forkFindings(this.#host.hosts());
  }

  /**
   * The hosts' facts once the member has applied the latest writes. Before that, a follower could
   * take the writes of its peers or of its cluster's backups for those of another timeline.
   */
  async settledHosts(): Promise<Hosts> {
    const { timers, electionTimeoutMs } = this.#options;
    const member = this.#host.hosts()[0].member?.leader && this.#running?.member;
    const caughtUp = member && promised<void>((waiter) => member.readIndex(waiter));
    await waitAtMost(timers, electionTimeoutMs, Promise.allSettled([caughtUp]));
    return this.#host.hosts();
  }

  /** Logs a failure that the next round can make up for. A broken invariant is fatal. */
  failed(error: unknown): void {
    if (error instanceof AssertionError) return this.#host.fail(error);
    this.#options.logger.warn("a step of the recovery failed", { error: errorText(error) });
  }

  /** A disk that refuses the file must not stop the host. The next round tries again. */
  async #saveWait(): Promise<void> {
    const { member, fence, waitFile } = this.#running ?? {};
    if (member === undefined) return;
    await waitFile?.save(member.id, fence?.wait).catch((error: unknown) => this.failed(error));
  }

  async #setReplaced(by: ClusterRef | undefined): Promise<void> {
    const { logger } = this.#options;
    if (by === undefined) logger.warn("this host's data is no longer replaced; using it again");
    else {
      logger.warn("another timeline replaces this host's data; no longer serving clients", {
        "cluster-id": this.#host.hosts()[0].cluster?.id,
        "replaced-by": by.id,
      });
    }
    const saving = this.#host.setReplaced(by);
    // A member that keeps running must refuse clients even if the disk hangs.
    if (this.#running !== undefined) this.review();
    await saving;
  }

  /** On the leader: changes the members so that a replaced host without an agent can join. */
  #makeSeat(): void {
    const { electionTimeoutMs, logger } = this.#options;
    const { member } = this.#running ?? {};
    if (member === undefined || this.#isChangingMembers) return;
    const hosts = this.#host.hosts();
    const step = nextSeatStep(hosts);
    if (step === undefined) return;
    // Do not remove a member that was heard from recently. It may have rejoined since it sent the
    // report on which this step is based.
    if (step.kind === "remove" && member.fleet.silentMs(parseId(step.id)) < electionTimeoutMs)
      return;
    logger.info("changing the members for a host that joins the chosen side", step);
    this.#isChangingMembers = true;
    void changeMembers(member, hosts[0].peerUrls, step)
      .catch((error: unknown) => this.failed(error))
      .finally(() => (this.#isChangingMembers = false));
  }
}

function changeMembers(
  member: Member,
  ownUrls: readonly string[],
  step: SeatStep,
): Promise<unknown> {
  const { fleet, id } = member;
  const isRegistered = member.members().some((row) => sharesUrl(row.peerUrls, ownUrls));
  return promised((waiter) => {
    // The host that joins must be able to reach this member.
    if (!isRegistered) fleet.setPeerUrls(id, ownUrls, waiter);
    else if (step.kind === "add") fleet.addLearner(step.peerUrls, waiter);
    else fleet.remove(parseId(step.id), waiter);
  });
}
