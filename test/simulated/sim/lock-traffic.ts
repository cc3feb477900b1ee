/**
 * Clients of the Lock and Election services. They time out, retry on other members with the same
 * lease, and sometimes give up, so a paused member executes outdated calls when it resumes.
 */
import type { Prng } from "#base";
import { errors } from "#errors";
import {
  CampaignRequestSchema,
  CampaignResponseSchema,
  decodeMessage,
  encodeLeaseGrantRequest,
  encodeLeaseRevokeRequest,
  encodeMessage,
  LockRequestSchema,
  LockResponseSchema,
  marshal,
  ResignRequestSchema,
  UnlockRequestSchema,
} from "#wire";
import type { SimulatedCluster } from "../cluster/harness.ts";
import { RpcCaller, type RpcOutcome } from "../cluster/rpc-caller.ts";
import { type Hold, lockProblems } from "../../support/model/lock-checks.ts";
import { CheckFailed } from "./outcome.ts";

const CLIENTS_PER_NAME = 3;
/** Longer than any run, however fast a clock is: leases end only when they are revoked. */
const TTL_SECONDS = 1_000_000;
/** Timeout of a call on the healed cluster. */
const FINAL_TIMEOUT_MS = 10_000;

interface Request {
  readonly path: string;
  readonly bytes: Buffer;
}

interface Recipe {
  readonly name: string;
  acquire(lease: bigint): Request;
  release(grant: Buffer): Request;
}

const LOCK: Recipe = {
  name: "lock",
  acquire: (lease) => ({
    path: "/v3lockpb.Lock/Lock",
    bytes: encodeMessage(LockRequestSchema, { name: Buffer.from("lock"), lease }),
  }),
  release: (grant) => ({
    path: "/v3lockpb.Lock/Unlock",
    bytes: encodeMessage(UnlockRequestSchema, decodeMessage(LockResponseSchema, grant)),
  }),
};

const ELECTION: Recipe = {
  name: "election",
  acquire: (lease) => ({
    path: "/v3electionpb.Election/Campaign",
    bytes: encodeMessage(CampaignRequestSchema, {
      name: Buffer.from("election"),
      lease,
      value: Buffer.from(`candidate ${lease}`),
    }),
  }),
  release: (grant) => ({
    path: "/v3electionpb.Election/Resign",
    bytes: encodeMessage(ResignRequestSchema, decodeMessage(CampaignResponseSchema, grant)),
  }),
};

export class LockTraffic {
  asked = 0;
  answered = 0;
  refusals = 0;
  readonly #cluster: SimulatedCluster;
  readonly #caller: RpcCaller;
  readonly #prng: Prng;
  readonly #timeoutMaxMs: number;
  readonly #holdMaxMs: number;
  readonly #holds: Hold[] = [];
  readonly #running: Promise<void>[] = [];
  /** Leases that may exist. */
  readonly #leases = new Set<bigint>();
  #lastLease = 0n;
  #isOver = false;

  constructor(cluster: SimulatedCluster, prng: Prng) {
    this.#cluster = cluster;
    this.#caller = new RpcCaller(cluster);
    this.#prng = prng;
    this.#timeoutMaxMs = prng.pick([200, 1_000, 3_000]);
    this.#holdMaxMs = prng.pick([300, 1_000, 2_000]);
  }

  start(): void {
    for (const recipe of [LOCK, ELECTION]) {
      for (let number = 1; number <= CLIENTS_PER_NAME; number += 1) {
        this.#running.push(this.#run(recipe, `${recipe.name}${number}`));
      }
    }
  }

  /** Stops new requests and waits for those in flight. Advances simulated time. */
  async finish(): Promise<void> {
    this.#isOver = true;
    await this.#cluster.settled(Promise.all(this.#running));
  }

  /** On the healed cluster, revokes all leases and checks that a new client can lock and lead. */
  async settle(): Promise<void> {
    const lease = this.#lastLease + 1n;
    await this.#insist(grant(lease), errors.LeaseExist.message);
    for (const old of this.#leases) await this.#insist(revoke(old), errors.LeaseNotFound.message);
    for (const recipe of [LOCK, ELECTION]) await this.#insist(recipe.acquire(lease));
    await this.#cluster.untilApplied();
  }

  check(): void {
    const [first] = lockProblems(this.#holds);
    if (first !== undefined) throw new CheckFailed(first.check, first.text);
  }

  async #run(recipe: Recipe, client: string): Promise<void> {
    while (!this.#isOver) {
      this.#lastLease += 1n;
      const lease = this.#lastLease;
      this.#leases.add(lease);
      if ("error" in (await this.#ask(client, grant(lease)))) continue;
      do await this.#contend(recipe, client, lease);
      while (!this.#isOver && this.#prng.chance(0.95));
      while (!this.#isOver && this.#leases.has(lease)) {
        const outcome = await this.#ask(client, revoke(lease));
        if (isDone(outcome, errors.LeaseNotFound.message)) this.#leases.delete(lease);
      }
    }
  }

  async #contend(recipe: Recipe, client: string, lease: bigint): Promise<void> {
    const outcome = await this.#ask(client, recipe.acquire(lease));
    if ("error" in outcome) return;
    const fromMs = this.#cluster.nowMs;
    // Sometimes the holder requests the lock again, and may cancel that call.
    if (this.#prng.chance(0.2)) await this.#ask(client, recipe.acquire(lease));
    await this.#sleep(this.#holdMaxMs);
    this.#holds.push({ name: recipe.name, client, fromMs, untilMs: this.#cluster.nowMs });
    // After a release with an unknown outcome, a client tries again or simply goes on.
    for (let isReleased = false; !isReleased;) {
      const released = await this.#ask(client, recipe.release(outcome.response));
      isReleased = "response" in released || this.#isOver || this.#prng.chance(0.3);
    }
  }

  /** One attempt at any member. Some are canceled so early that their writes are in flight. */
  async #ask(client: string, request: Request, timeoutMs?: number): Promise<RpcOutcome> {
    const cluster = this.#cluster;
    const prng = this.#prng;
    const node = cluster.live.length === 0 ? undefined : prng.pick(cluster.live);
    const limitMs = timeoutMs ?? 1 + prng.below(prng.chance(0.1) ? 5 : this.#timeoutMaxMs);
    const call = `${client} ${request.path} at ${node?.host}`;
    cluster.note(call);
    this.asked += 1;
    const outcome: RpcOutcome =
      node === undefined
        ? { error: "no member runs" }
        : await this.#caller.call(node, request.path, request.bytes, limitMs);
    cluster.note(`${call}: ${"error" in outcome ? outcome.error : "ok"}`);
    if ("response" in outcome) {
      this.answered += 1;
    } else {
      this.refusals += 1;
      await this.#sleep(50);
    }
    return outcome;
  }

  /** Retries until the request succeeds or fails with `harmless`. Advances simulated time. */
  async #insist(request: Request, harmless?: string): Promise<void> {
    const retry = async (): Promise<void> => {
      for (;;) if (isDone(await this.#ask("final", request, FINAL_TIMEOUT_MS), harmless)) return;
    };
    await this.#cluster.settled(retry());
  }

  #sleep(maxMs: number): Promise<void> {
    const ms = 1 + this.#prng.below(maxMs);
    return new Promise((resolve) => void this.#cluster.time.after(ms, resolve));
  }
}

function isDone(outcome: RpcOutcome, harmless: string | undefined): boolean {
  return "response" in outcome || outcome.error === harmless;
}

function grant(id: bigint): Request {
  const bytes = marshal(encodeLeaseGrantRequest, { id, ttlSeconds: TTL_SECONDS });
  return { path: "/etcdserverpb.Lease/LeaseGrant", bytes };
}

function revoke(id: bigint): Request {
  const bytes = marshal(encodeLeaseRevokeRequest, { id });
  return { path: "/etcdserverpb.Lease/LeaseRevoke", bytes };
}
