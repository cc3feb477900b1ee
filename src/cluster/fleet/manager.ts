/** Carries out the fleet planner's steps, one at a time, while this host's member is the leader. */
import { assert, AssertionError, errorText } from "#base";
import { errors } from "#errors";
import type { Clock, Logger } from "#io";
import type { Choice } from "#recovery";
import type { LocalMember } from "./local-member.ts";
import { type FleetCommand, planCommand } from "./plan/commands.ts";
import { recordCompaction } from "./plan/compaction.ts";
import { assertSafe, assertSafeRestart } from "./plan/invariants.ts";
import { plan } from "./plan/plan.ts";
import { recordStandbys } from "./plan/standbys.ts";
import type { PlanStep } from "./plan/step.ts";
import type { FleetView } from "./plan/view.ts";
import { amend } from "./record.ts";

/** The maximum number of plan steps per tick. */
const STEPS_MAX = 8;

export interface ManagerOptions {
  readonly local: LocalMember;
  /**
   * Returns a fresh view of the fleet. Undefined until the local member can store a fleet record.
   */
  readonly view: () => FleetView | undefined;
  readonly initialSize: number;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Called with a failed assertion. Every other failure of a step is retried. */
  readonly fail: (error: Error) => void;
}

export class Manager {
  readonly #options: ManagerOptions;
  /** Serializes plan steps and operator commands, because each rewrites the whole fleet record. */
  #queue: Promise<unknown> = Promise.resolve();
  #isConverging = false;
  /** The term in which the member led at the last tick. */
  #term: number | undefined;
  /** The term in which the member, as leader, has applied all entries of earlier terms. */
  #readyTerm: number | undefined;
  #lastFailure = "";

  constructor(options: ManagerOptions) {
    this.#options = options;
  }

  tick(): void {
    const term = this.#options.local.leaderTerm;
    // Skip the first tick of a term, so that a new leader hears from its followers before it plans.
    const isSettled = term !== undefined && term === this.#term;
    this.#term = term;
    if (!isSettled || this.#isConverging) return;
    this.#isConverging = true;
    void this.#inTurn(() => this.#converge(term))
      .catch((error: unknown) => this.#failed(error))
      .finally(() => {
        this.#isConverging = false;
      });
  }

  /**
   * Commits an operator's command, and returns the text that describes it in the fleet's events.
   * Rejects with FleetRefusal or EtcdError.
   */
  command(command: FleetCommand): Promise<string> {
    return this.#inTurn(async () => {
      const view = this.#viewIn(this.#readyTerm);
      if (view === undefined) throw errors.NotLeader;
      const step = planCommand(command, view);
      await this.#record(step, view);
      return step.text;
    });
  }

  /** Commits an operator's choice of this cluster's timeline over another. */
  choose(choice: Choice): Promise<void> {
    return this.#inTurn(() => this.#options.local.choose(choice, this.#options.clock.wallMs()));
  }

  #inTurn<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#queue.then(work);
    this.#queue = Promise.allSettled([result]);
    return result;
  }

  #viewIn(term: number | undefined): FleetView | undefined {
    const { local, view } = this.#options;
    return term !== undefined && local.leaderTerm === term ? view() : undefined;
  }

  async #converge(term: number): Promise<void> {
    const { local, initialSize } = this.#options;
    if (this.#readyTerm !== term) {
      await local.barrier();
      this.#readyTerm = term;
    }
    for (let steps = 0; steps < STEPS_MAX; steps += 1) {
      const view = this.#viewIn(term);
      if (view === undefined) return;
      const planned = plan(view, initialSize);
      const next =
        planned.state === "acting"
          ? planned
          : (recordStandbys(view, planned) ?? recordCompaction(view));
      if (next === undefined) return;
      assertSafeRestart(next, view);
      if (next.action !== undefined) assertSafe(next.action, view);
      await this.#record(next, view);
      if (next.action === undefined) continue;
      if (next.action.kind === "remove") await local.prepareRemoval(next.action.id);
      // Plan again, and act only if the plan is unchanged. An earlier membership change that timed
      // out may have been committed along with the fleet record.
      const after = this.#viewIn(term);
      const again = after && plan(after, initialSize);
      if (JSON.stringify(again) !== JSON.stringify(next)) continue;
      await local.perform(next.action);
      this.#lastFailure = "";
    }
  }

  async #record({ text, changes = {}, isQuiet }: PlanStep, { record }: FleetView): Promise<void> {
    const { local, clock, logger } = this.#options;
    const event = isQuiet ? undefined : { at: new Date(clock.wallMs()).toISOString(), text };
    const amended = amend({ ...record, ...changes }, {}, event);
    assert(amended.revision > record.revision, "the fleet record's revision must grow", text);
    await local.commit(amended);
    if (!isQuiet) logger.info("fleet decision", { decision: text });
  }

  #failed(failure: unknown): void {
    if (failure instanceof AssertionError) return this.#options.fail(failure);
    const error = errorText(failure);
    if (error !== this.#lastFailure)
      this.#options.logger.warn("fleet step failed; retrying", { error });
    this.#lastFailure = error;
  }
}
