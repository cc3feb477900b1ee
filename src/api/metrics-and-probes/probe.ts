/** The checks that the health endpoints run against a member, each with a time limit. */
import { errorText } from "#base";
import { errors } from "#errors";
import { isReady, type Member, type ServingState } from "#member";
import type { Timers } from "#io";
import { type AlarmMember, emptyRangeRequest } from "#wire";

/** The timeout of a probe's read, short enough to respond before the HTTP client gives up. */
const READ_TIMEOUT_MS = 5_000;

/**
 * The states in which a probe fails at once, because the member already knows that a linearizable
 * read would stall. Other unhealthy states are covered by other checks.
 */
const STALL_TEXTS: Partial<Record<ServingState, string>> = {
  "cut off": "this member hears neither a leader nor a quorum",
  "reads unconfirmed": "the leader does not confirm this member's reads",
  "not applying": "this member does not apply committed writes",
};

export interface Probe {
  readonly member: Member;
  readonly timers: Timers;
}

/**
 * Returns the alarms that affect this member. An alarm that is scoped to another member is left
 * out, because it does not make this member unhealthy.
 */
export function alarmsOf(member: Member): readonly AlarmMember[] {
  return member
    .alarms()
    .filter(({ isScoped, memberId }) => isScoped !== true || memberId === member.id);
}

/**
 * Whether the member is fenced. A fenced member has intact data, but rejects clients because the
 * cluster has forked and the other side of the fork serves them.
 */
export function isFenced(member: Member): boolean {
  return member.isQuarantined && member.faults().some(({ state }) => state === "fenced");
}

/** Tries a read of the local store. Returns the reason if it fails, or else undefined. */
export function serializableRead(probe: Probe): string | undefined {
  if (isFenced(probe.member)) return "this member is fenced";
  try {
    const response = probe.member.kv.range({
      ...emptyRangeRequest(),
      key: "health",
      serializable: true,
    });
    return "code" in response ? response.message : undefined;
  } catch (error) {
    return errorText(error);
  }
}

/**
 * Waits until a read would be linearizable, then calls `read`. Resolves to the reason for a
 * failure, or to undefined on success.
 */
export function confirmedRead(
  probe: Probe,
  read?: () => string | undefined,
): Promise<string | undefined> {
  const { serving } = probe.member;
  const stall = isReady(serving) ? undefined : STALL_TEXTS[serving.state];
  if (stall !== undefined) return Promise.resolve(`${errors.Timeout.message}: ${stall}`);
  return new Promise((resolve) => {
    const timer = probe.timers.after(READ_TIMEOUT_MS, () => resolve(errors.Timeout.message));
    probe.member.probe({
      done: () => {
        timer.cancel();
        resolve(read?.());
      },
      refused: (error) => {
        timer.cancel();
        resolve(error.message);
      },
    });
  });
}

export function linearizableRead(probe: Probe): Promise<string | undefined> {
  return confirmedRead(probe, () => serializableRead(probe));
}
