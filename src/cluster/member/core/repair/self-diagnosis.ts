/** Turns this member's repair state into findings (runbook/) for its log and its status pages. */
import { sharesUrl } from "#base";
import { formatId } from "#datadir";
import { diagnose, type Finding, findingText, type Place } from "#runbook";
import type { IncarnationFilter } from "#integrity";
import type { Logger } from "#io";
import type { Hosts } from "#recovery";
import { BLOCKED_REPEAT_MS } from "../common/limits.ts";
import type { CurrentState } from "../store/state-ref.ts";
import type { ForkMonitor } from "./fork-monitor.ts";
import type { IncarnationConflict, IncarnationMonitor } from "./incarnation-monitor.ts";
import type { RollbackRecovery } from "./rollback-recovery.ts";
import { REPAIRS_PER_DAY_MAX, type StateRepair } from "./state-repair.ts";
import type { MemberFault } from "../common/types.ts";

export interface SelfDiagnosisOptions {
  readonly id: bigint;
  readonly name: string;
  readonly place?: Place | undefined;
  readonly state: CurrentState<"backend" | "machine" | "store">;
  readonly incarnations: Pick<IncarnationMonitor, "conflicts" | "strandedFrom">;
  readonly forks: Pick<ForkMonitor, "finding">;
  readonly filter: Pick<IncarnationFilter, "of" | "others">;
  readonly rollback: Pick<
    RollbackRecovery,
    "awaited" | "awaitsPromotion" | "blockage" | "refusals" | "state"
  >;
  readonly stateRepair: Pick<StateRepair, "hasGivenUp" | "isQuarantined">;
  readonly fenceReason: () => string | undefined;
  /** The latest facts of the hosts, if any have arrived. */
  readonly hosts: () => Hosts | undefined;
  readonly logger: Logger;
}

export class SelfDiagnosis {
  readonly #options: SelfDiagnosisOptions;
  /** When each current fault was last logged. */
  readonly #loggedAtMs = new Map<string, number>();

  constructor(options: SelfDiagnosisOptions) {
    this.#options = options;
  }

  faults(): MemberFault[] {
    const conflicts = this.#options.incarnations.conflicts().map((conflict) => ({
      ...this.#conflict(conflict),
      isBlocking: conflict.isBlocking,
      peers: conflict.peers.map((row) => ({
        name: row.name,
        peerUrls: row.peerUrls,
        clientUrls: row.clientUrls,
      })),
    }));
    const blocking = [this.#lostData() ?? this.#fenced(), this.#badStore()].flatMap((finding) =>
      finding === undefined ? [] : [{ ...finding, isBlocking: true }],
    );
    // Omit the fork finding if the member has left Raft, because the finding about leaving Raft
    // already describes both timelines.
    const fork = blocking.length === 0 ? this.#options.forks.finding() : undefined;
    const others = [fork, this.#waiting()].flatMap((finding) =>
      finding === undefined ? [] : [{ ...finding, isBlocking: false }],
    );
    return [...conflicts, ...blocking, ...others];
  }

  #conflict({ ours, theirs, peers }: IncarnationConflict): Finding {
    const { place, fenceReason, hosts } = this.#options;
    const urls = peers.flatMap(({ peerUrls }) => peerUrls);
    const areTheyFenced = hosts()?.some(
      ({ peerUrls, member }) => member?.isFenced === true && sharesUrl(peerUrls, urls),
    );
    return diagnose("incarnation-conflict", {
      name: "",
      place,
      ours: { ...ours, serves: ours.serves && fenceReason() === undefined },
      theirs: { ...theirs, serves: theirs.serves && areTheyFenced !== true },
    });
  }

  #fenced(): Finding | undefined {
    const reason = this.#options.fenceReason();
    return reason === undefined
      ? undefined
      : diagnose("fenced", { name: this.#options.name, reason });
  }

  #waiting(): Finding | undefined {
    const { name, place, rollback } = this.#options;
    if (rollback.state.name !== "healthy") return undefined;
    if (rollback.awaitsPromotion) return diagnose("rejoining", { name });
    const { awaited } = rollback;
    if (awaited === undefined) return undefined;
    const missing = awaited.ids.map((id) => this.#nameOf(id));
    if (awaited.reason === "copy")
      return diagnose("data-directory-copied", { name, missing, path: awaited.path });
    if (awaited.reason === "bootstrap") return diagnose("bootstrap-pending", { name, missing });
    return diagnose("rollback-check-pending", { name, place, missing });
  }

  #lostData(): Finding | undefined {
    const { name, place, rollback, state, filter, incarnations } = this.#options;
    const incarnation = incarnations.strandedFrom;
    if (incarnation !== undefined) return diagnose("stranded", { name, place, incarnation });
    const { state: recovery, blockage } = rollback;
    if (recovery.name === "healthy") return undefined;
    if (recovery.name === "duplicate" || blockage === "duplicate") {
      return diagnose("duplicate-member", { name });
    }
    const { machine, store } = state.current;
    const { reason, evidence } = recovery.loss;
    const facts = { name, place, evidence, revision: store.currentRevision };
    if (reason === "diverged" || blockage === "uncovered") return diagnose("diverged", facts);
    if (blockage === undefined)
      return diagnose(reason === "empty" ? "empty" : "rolled-back", facts);
    const errors = [...new Set(rollback.refusals)];
    const seen = errors.length === 0 ? {} : { errors };
    if (machine.incarnation === undefined && store.currentRevision <= 1) {
      const [peer = 0n] = filter.others;
      return diagnose("empty-no-quorum", { name, incarnation: filter.of(peer), ...seen });
    }
    const stuck = { ...facts, ...seen };
    if (reason === "overruled") return diagnose("diverged-no-quorum", stuck);
    return diagnose(reason === "forked" ? "rolled-back-forked" : "rolled-back-no-quorum", stuck);
  }

  #badStore(): Finding | undefined {
    const { id, name, place, stateRepair } = this.#options;
    if (!stateRepair.isQuarantined) return undefined;
    return stateRepair.hasGivenUp
      ? diagnose("faulty-hardware", { name, place, id: formatId(id), repairs: REPAIRS_PER_DAY_MAX })
      : diagnose("store-repair", { name });
  }

  #nameOf(id: bigint): string {
    const members = this.#options.state.current.machine.members();
    const row = members.find((member) => member.id === id);
    return row?.name || row?.peerUrls[0] || formatId(id);
  }

  /** Logs each fault when it begins, periodically while it lasts, and when it ends. */
  tick(nowMs: number): void {
    const { logger, rollback } = this.#options;
    const faults = this.faults();
    for (const state of this.#loggedAtMs.keys()) {
      if (faults.some((fault) => fault.state === state)) continue;
      this.#loggedAtMs.delete(state);
      logger.info("no longer in this state", { state });
    }
    for (const fault of faults) {
      const { state, severity } = fault;
      const loggedAtMs = this.#loggedAtMs.get(state) ?? Number.NEGATIVE_INFINITY;
      if (nowMs - loggedAtMs < BLOCKED_REPEAT_MS) continue;
      this.#loggedAtMs.set(state, nowMs);
      const { refusals, awaited } = rollback;
      logger[severity === "error" ? "error" : "warn"](findingText(fault), {
        state,
        ...(refusals.length > 0 && { refusals }),
        ...(awaited !== undefined && { missing: awaited.ids.map(formatId) }),
      });
    }
  }
}
