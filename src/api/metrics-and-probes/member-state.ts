/** Collects a member's status and peer connections for the health report of its host. */
import type { MemberState } from "#assessment";
import { waitAtMost } from "#io";
import { isReady } from "#member";
import type { PeerMetrics } from "#peer-api";
import { healthProblem } from "./health.ts";
import { confirmedRead, type Probe } from "./probe.ts";

/**
 * How long `read` waits for the member's health probe. After that, it uses the result of the
 * previous probe.
 */
const PROBE_WAIT_MS = 1_000;
/** An error may quote a peer's response. */
const ERROR_CHARS_MAX = 200;

export interface MemberStateOptions extends Probe {
  readonly serverVersion: string;
  readonly electionTimeoutMs: number;
  readonly peers: () => readonly PeerMetrics[];
}

export class MemberStateReader {
  readonly #options: MemberStateOptions;
  #failure: string | undefined = "it has not served a read yet";
  #probing: Promise<void> | undefined;

  constructor(options: MemberStateOptions) {
    this.#options = options;
  }

  async read(): Promise<MemberState> {
    const options = this.#options;
    const { member, timers } = options;
    // The probe does not read a key, because that would be counted as a client request.
    this.#probing ??= healthProblem(member, [], () => confirmedRead(options))
      .then((failure) => void (this.#failure = failure))
      .finally(() => (this.#probing = undefined));
    await waitAtMost(timers, PROBE_WAIT_MS, this.#probing);
    return this.current();
  }

  /** Returns the state at once, using the result of the last probe. */
  current(): MemberState {
    const { member, serverVersion, electionTimeoutMs, peers } = this.#options;
    const status = member.status();
    const { fsyncSeconds, history } = member.capacity;
    const { lagMs } = member.replica;
    return {
      id: member.id.toString(16),
      failure: this.#failure,
      ...(member.serving.state === "not applying" &&
        !isReady(member.serving) && { isNotApplying: true }),
      status: {
        version: serverVersion,
        leader: status.leader === 0n ? undefined : status.leader.toString(16),
        isLearner: status.isLearner,
        term: status.raftTerm,
        committed: status.raftIndex,
        applied: status.raftAppliedIndex,
        ...history,
        dbBytes: status.dbSizeBytes,
        inUseBytes: status.dbSizeInUseBytes,
        quotaBytes: status.quotaBytes,
        quotaUsedBytes: status.quotaUsedBytes,
      },
      links: peers().map(
        ({ id, isActive, dialError, baseRoundTripMs, clockDifferenceSeconds }) => ({
          id: id.toString(16),
          isConnected: isActive,
          ...(!isActive && dialError && { error: dialError.slice(0, ERROR_CHARS_MAX) }),
          roundTripSeconds: baseRoundTripMs && baseRoundTripMs / 1000,
          // Omit the clock difference of a disconnected peer, because the measurement is stale.
          clockSeconds: isActive ? clockDifferenceSeconds : undefined,
        }),
      ),
      // Replace Infinity, which JSON cannot represent, with the largest finite number.
      fsyncSeconds: fsyncSeconds && Math.min(fsyncSeconds, Number.MAX_VALUE),
      electionTimeoutMs,
      lagSeconds: lagMs && Math.floor(lagMs / 1_000),
      leaderPriority: member.priorities.of(member.id),
      isLeaderHeld: status.leader === member.id && member.priorities.isHeld,
    };
  }
}
