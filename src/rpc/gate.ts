/**
 * Who is let in before a service sees the call: clients that want a leader only while there is one
 * (FR-21), at a learner only what it may answer (FR-25), and nobody who asks for the member's state
 * while that is in doubt (integrity/).
 */
import { type EtcdError, errors } from "../errors/index.ts";
import type { ServerCall, ServerStream } from "../grpc/index.ts";
import type { Member } from "../member/index.ts";
import type { Timer, Timers } from "../io/index.ts";
import { decodeRangeRequest } from "../wire/index.ts";
import { quarantineErrorOf, failCall } from "./context.ts";

/** A stream costs its client much more to open again than a call, so it is ended this late. */
const ELECTIONS_WITHOUT_LEADER = 3;
/**
 * New streams are admitted for this long after the leader is lost. etcd's followers take up to as
 * long to notice the loss, and the watches of a dead leader's clients move to them in that time.
 */
const ELECTIONS_OF_GRACE = 2;
const STATUS = "/etcdserverpb.Maintenance/Status";
const SNAPSHOT = "/etcdserverpb.Maintenance/Snapshot";
const STATE_SERVICES = ["/etcdserverpb.KV/", "/etcdserverpb.Lease/", "/etcdserverpb.Watch/"];
const RANGE = "/etcdserverpb.KV/Range";
/** Streams that only their client would end. */
const ENDLESS: ReadonlySet<string> = new Set([
  "/etcdserverpb.Watch/Watch",
  "/etcdserverpb.Lease/LeaseKeepAlive",
]);

export interface GateOptions {
  readonly member: Member;
  readonly timers: Timers;
  readonly electionTimeoutMs: number;
}

export class Gate {
  readonly #options: GateOptions;
  /** All that are open. */
  readonly #streams = new Set<ServerStream>();
  #isClosed = false;
  readonly #forgetLeader: () => void;
  #patience: Timer | undefined = undefined;
  #grace: Timer | undefined = undefined;

  constructor(options: GateOptions) {
    this.#options = options;
    this.#forgetLeader = options.member.onLeaderChange((leader) => this.#onLeader(leader));
  }

  /** Why a unary call is refused; undefined = it is not. */
  unary(call: ServerCall, request: Buffer): EtcdError | undefined {
    const { member } = this.#options;
    if (member.isLearner && !isForLearner(call.path, request)) {
      return errors.NotSupportedForLearner;
    }
    const doubt = quarantineErrorOf(member);
    if (doubt !== undefined && isOfState(call.path)) return doubt;
    return member.leader === 0n && wantsLeader(call) ? errors.NoLeader : undefined;
  }

  /** The same for a stream that begins; from then on it is ended when that would be refused. */
  stream(call: ServerStream): EtcdError | undefined {
    const { member } = this.#options;
    if (member.isLearner && call.path !== SNAPSHOT) return errors.NotSupportedForLearner;
    const doubt = quarantineErrorOf(member);
    if (doubt !== undefined && isOfState(call.path)) return doubt;
    const isLeaderless = member.leader === 0n && this.#grace === undefined;
    if (isLeaderless && wantsLeader(call)) return errors.NoLeader;
    if (this.#isClosed && ENDLESS.has(call.path)) return errors.Stopped;
    this.#streams.add(call);
    call.atEnd(() => this.#streams.delete(call));
    return undefined;
  }

  /**
   * Ends streams whose member is in doubt: watches would stay open and silent until it is mended.
   * With an alarm for all members there is nobody else to go to, and they stay.
   */
  checkDoubt(): void {
    const doubt = quarantineErrorOf(this.#options.member);
    if (doubt === errors.MemberQuarantined) this.#end(doubt, (call) => isOfState(call.path));
  }

  /**
   * The member stops (WA-15). Streams end as Unavailable, at which clients go on elsewhere: at
   * Canceled, those in Go give their watches up.
   */
  close(): void {
    this.#isClosed = true;
    this.#forgetLeader();
    this.#patience?.cancel();
    this.#endGrace();
    this.#end(errors.Stopped, (call) => ENDLESS.has(call.path));
  }

  #onLeader(leader: bigint): void {
    this.#patience?.cancel();
    this.#patience = undefined;
    this.#endGrace();
    if (leader !== 0n) return;
    const { timers, electionTimeoutMs } = this.#options;
    const delayMs = ELECTIONS_WITHOUT_LEADER * electionTimeoutMs;
    this.#patience = timers.after(delayMs, () => this.#end(errors.NoLeader, wantsLeader));
    this.#grace = timers.after(ELECTIONS_OF_GRACE * electionTimeoutMs, () => this.#endGrace());
  }

  #endGrace(): void {
    this.#grace?.cancel();
    this.#grace = undefined;
  }

  #end(error: EtcdError, isMeant: (call: ServerStream) => boolean): void {
    for (const call of [...this.#streams].filter(isMeant)) failCall(call, error);
  }
}

function wantsLeader(call: ServerCall): boolean {
  return call.metadata("hasleader") === "true";
}

/** What answers from the state. Snapshots of one in doubt are for nobody either. */
function isOfState(path: string): boolean {
  return path === SNAPSHOT || STATE_SERVICES.some((service) => path.startsWith(service));
}

function isForLearner(path: string, request: Buffer): boolean {
  return path === STATUS || (path === RANGE && decodeRangeRequest(request).serializable);
}
