/**
 * The worker thread of caught-up-watch.ts. It polls every voter's applied index, and samples the
 * lag of the most up-to-date majority. It does nothing else, so that its timestamps are accurate.
 */
import { type MessagePort, parentPort, workerData } from "node:worker_threads";
import { METHODS, TestClient } from "./client.ts";
import type { CaughtUpReport, WatchedVoter } from "./caught-up-watch.ts";

const SAMPLE_MS = 10;
/**
 * A voter that does not respond for this long counts as down. This is the election timeout, before
 * which the members do not consider it down either.
 */
const ANSWER_MS_MAX = 1_000;
/** After a longer pause of this thread, samples are void until every voter was polled again. */
const LATE_MS = 100;

interface Voter extends WatchedVoter {
  readonly client: TestClient;
  /** When the pending request was sent. */
  askedMs: number | undefined;
  applied: bigint;
  /** The voter's lag at the last poll: the time since its oldest unapplied entry was committed. */
  behindMs: number;
  /** When the last answered request was sent. */
  answeredAskedMs: number;
  isUp: boolean;
}

const port = parentPort as MessagePort;
const report: CaughtUpReport = { behindMs: [], voids: 0 };
/** Commit indexes and when each was first seen on any voter, in ascending order. */
const commits: { readonly atMs: number; readonly index: bigint }[] = [];
let tickMs = performance.now();
let lateMs = tickMs;

const voters = (workerData as readonly WatchedVoter[]).map(
  (voter): Voter => ({
    ...voter,
    client: new TestClient(voter.address),
    askedMs: undefined,
    applied: 0n,
    behindMs: Number.POSITIVE_INFINITY,
    answeredAskedMs: Number.NEGATIVE_INFINITY,
    isUp: false,
  }),
);

async function ask(voter: Voter): Promise<void> {
  const askedMs = performance.now();
  voter.askedMs = askedMs;
  const answer = await voter.client.call(METHODS.status, {}, { deadlineMs: ANSWER_MS_MAX });
  voter.askedMs = undefined;
  voter.isUp = answer.ok;
  if (!answer.ok) return;
  const { raftAppliedIndex: applied, raftIndex } = answer.value;
  voter.applied = applied;
  voter.answeredAskedMs = askedMs;
  const missing = commits.find(({ index }) => index > applied);
  voter.behindMs = missing === undefined ? 0 : Math.max(0, askedMs - missing.atMs);
  if (raftIndex > (commits.at(-1)?.index ?? 0n)) {
    commits.push({ atMs: performance.now(), index: raftIndex });
  }
  const isPast = (index: bigint): boolean => voters.every((one) => one.applied >= index);
  while (commits[1] !== undefined && isPast(commits[0]?.index ?? 0n)) commits.shift();
}

function behindOf({ isUp, askedMs, behindMs }: Voter, nowMs: number): number {
  const isAnswering = isUp && nowMs - (askedMs ?? nowMs) < ANSWER_MS_MAX;
  return isAnswering ? behindMs : Number.POSITIVE_INFINITY;
}

function sample(nowMs: number): void {
  // A response to a request from before this thread's pause may be long out of date.
  if (voters.some(({ isUp, answeredAskedMs }) => isUp && answeredAskedMs < lateMs)) {
    report.voids += 1;
    return;
  }
  const behind = voters.map((voter) => behindOf(voter, nowMs)).toSorted((a, b) => a - b);
  report.behindMs.push(behind[Math.floor(voters.length / 2)] as number);
}

let isKnown = false;
const timer = setInterval(() => {
  const nowMs = performance.now();
  if (nowMs - tickMs > LATE_MS) lateMs = nowMs;
  tickMs = nowMs;
  for (const voter of voters) if (voter.askedMs === undefined) void ask(voter);
  if (isKnown) return sample(nowMs);
  // Sampling begins once all voters are known to have caught up.
  isKnown = voters.every((voter) => behindOf(voter, nowMs) === 0);
  if (isKnown) port.postMessage("begun");
}, SAMPLE_MS);

port.once("message", () => {
  clearInterval(timer);
  for (const { client } of voters) client.close();
  port.postMessage(report);
  port.close();
});
