/**
 * Keeps rewriting the heartbeat key, by which guards with `--method heartbeat` tell that their
 * local member is up to date. Each write is a compare-and-swap on the previous write. That also
 * elects a single writer if several run: a standby takes over when heartbeats stop, and a writer
 * whose compare-and-swap fails becomes a standby.
 */
import {
  type Beat,
  describeFailure,
  type GuardRuntime,
  parseBeat,
  rangesOf,
  registryKeys,
} from "#client/guard";
import { ClientError, compare, op, type TxnParts } from "#client";
import { sleepUntil } from "./sleep.ts";

/** A standby heartbeat writer takes over after this many periods without a heartbeat. */
const TAKEOVER_PERIODS = 2;
/**
 * The bounds of the request timeout. The timeout starts short, for a quick failover, and doubles
 * with each failure.
 */
const REQUEST_MS_MIN = 500;
const REQUEST_MS_MAX = 2_000;
/**
 * The timeout is at least this multiple of the last request's duration, to suit distant clusters.
 */
const REQUEST_SLACK = 3;
const RETRY_MS_MAX = 250;

export interface HeartbeatOptions {
  readonly registryPrefix: string;
  readonly periodMs: number;
  /** This heartbeat writer's name, which must be unique among all writers. */
  readonly name: string;
  readonly newChainId: () => string;
  readonly log: (line: string) => void;
}

interface Seen {
  readonly modRevision: number;
  readonly beat: Beat | undefined;
  /** When this beat was first known to be committed. */
  readonly atMs: number;
}

/** Writes heartbeats until `signal` is aborted. Failed requests are logged and retried. */
export async function writeHeartbeats(
  runtime: GuardRuntime,
  options: HeartbeatOptions,
  signal: AbortSignal,
): Promise<void> {
  const { clock } = runtime;
  let seen: Seen | undefined;
  let timeoutMs = REQUEST_MS_MIN;
  let role = "";
  const announce = (next: string, detail = ""): void => {
    if (next !== role) options.log(`${next}${detail}`);
    role = next;
  };
  while (!signal.aborted) {
    try {
      const sentAtMs = clock.monotonicMs();
      seen = await step(runtime, options, seen, { timeoutMs, signal });
      timeoutMs = requestTimeoutMs(REQUEST_SLACK * (clock.monotonicMs() - sentAtMs));
      const { beat } = seen;
      if (beat?.writer === options.name) announce("writing the heartbeat");
      else if (beat !== undefined) announce(`standing by: ${beat.writer} writes the heartbeat`);
      const isWriter = beat === undefined || beat.writer === options.name;
      const pollAtMs = isWriter ? Infinity : clock.monotonicMs() + beat.periodMs / 2;
      await sleepUntil(runtime, Math.min(writeAtMs(options, seen), pollAtMs), signal);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      timeoutMs = requestTimeoutMs(2 * timeoutMs);
      if (!signal.aborted) announce("cannot write the heartbeat", `: ${describeFailure(error)}`);
      const retryAtMs = clock.monotonicMs() + Math.min(options.periodMs / 4, RETRY_MS_MAX);
      await sleepUntil(runtime, retryAtMs, signal);
    }
  }
}

function requestTimeoutMs(wantedMs: number): number {
  return Math.min(Math.max(REQUEST_MS_MIN, Math.ceil(wantedMs)), REQUEST_MS_MAX);
}

/** When the next heartbeat is due. Guards rely on heartbeats being at least one period apart. */
function writeAtMs({ name }: HeartbeatOptions, { beat, atMs }: Seen): number {
  if (beat === undefined) return atMs;
  return atMs + beat.periodMs * (beat.writer === name ? 1 : TAKEOVER_PERIODS);
}

/** Writes the next beat if it is due, or else reads the current one. */
async function step(
  { client, clock }: GuardRuntime,
  options: HeartbeatOptions,
  seen: Seen | undefined,
  call: { readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<Seen> {
  const key = registryKeys(options.registryPrefix).heartbeat;
  const read = [op.get(key)];
  let parts: TxnParts = { compare: [], success: read, failure: read };
  if (seen !== undefined && clock.monotonicMs() >= writeAtMs(options, seen)) {
    const previous = seen.beat;
    const next: Beat = {
      chain: previous?.chain ?? options.newChainId(),
      elapsedMs: previous === undefined ? 0 : previous.elapsedMs + previous.periodMs,
      periodMs: options.periodMs,
      writer: options.name,
    };
    const isUnchanged = compare.modRevision(key, "=", seen.modRevision);
    parts = {
      compare: [isUnchanged],
      success: [op.put(key, JSON.stringify(next)), ...read],
      failure: read,
    };
  }
  const response = await client.kv.commit(parts, { ...call, requireLeader: true });
  const current = rangesOf(response).at(-1)?.[0];
  const modRevision = current?.modRevision ?? 0;
  if (seen?.modRevision === modRevision) return seen;
  return { modRevision, beat: parseBeat(current), atMs: clock.monotonicMs() };
}
