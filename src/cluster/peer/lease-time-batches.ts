/**
 * Asks the leader for the TTLs of many leases in one request. etcd's route takes one lease, and an
 * HTTP request costs ten times as much as the rest of a LeaseTimeToLive call.
 *
 * Format: the request has a lease ID for each query, and the response its TTL (-1 if the lease does
 *   not exist) and its granted TTL. All are signed, big-endian and 8 bytes long.
 */
import { errors } from "#errors";
import type { LeaseAnswer } from "#peer-api";

/** While this many requests are unanswered, further queries wait to be sent together. */
const REQUESTS_MAX = 4;
const QUERIES_MAX = 1_024;
/** A leader that lacks the route is asked for this many leases singly before it is tried again. */
const SINGLE_QUERIES = 10_000;
const NUMBER_BYTES = 8;

export interface LeaseTimeRoutes {
  one(leaseId: bigint): Promise<LeaseAnswer>;
  /** Resolves to undefined if the leader lacks the route. */
  many(request: Buffer): Promise<Buffer | undefined>;
}

interface Query extends PromiseWithResolvers<LeaseAnswer> {
  readonly leaseId: bigint;
}

export class LeaseTimeBatches {
  readonly #routes: LeaseTimeRoutes;
  readonly #waiting: Query[] = [];
  #requests = 0;
  #singlesLeft = 0;

  constructor(routes: LeaseTimeRoutes) {
    this.#routes = routes;
  }

  ask(leaseId: bigint): Promise<LeaseAnswer> {
    const query = { leaseId, ...Promise.withResolvers<LeaseAnswer>() };
    this.#waiting.push(query);
    if (this.#requests < REQUESTS_MAX) void this.#sendWaiting();
    return query.promise;
  }

  async #sendWaiting(): Promise<void> {
    this.#requests += 1;
    while (this.#waiting.length > 0) {
      const batch = this.#waiting.splice(0, QUERIES_MAX);
      await this.#send(batch).catch((error: unknown) => this.#fail(batch, error));
    }
    this.#requests -= 1;
  }

  /** If the leader has failed, the waiting queries fail too, so their callers try a new one. */
  #fail(queries: readonly Query[], error: unknown): void {
    const waiting = error === errors.LeaseNotFound ? [] : this.#waiting.splice(0);
    for (const { reject } of [...queries, ...waiting]) reject(error);
  }

  async #send(batch: readonly Query[]): Promise<void> {
    const ids = batch.map(({ leaseId }) => leaseId);
    const isTried = ids.length > 1 && this.#singlesLeft <= 0;
    const response = isTried ? await this.#routes.many(encodeNumbers(ids)) : undefined;
    if (response === undefined) {
      this.#singlesLeft = isTried ? SINGLE_QUERIES : this.#singlesLeft - ids.length;
      await Promise.all(
        batch.map((query) =>
          this.#routes
            .one(query.leaseId)
            .then(query.resolve, (error: unknown) => this.#fail([query], error)),
        ),
      );
      return;
    }
    if (response.length !== 2 * NUMBER_BYTES * batch.length) {
      throw new Error("the response is not about these leases; check the leader's peer URL");
    }
    const times = decodeNumbers(response).map(Number);
    for (const [at, { resolve, reject }] of batch.entries()) {
      const [ttlSeconds, grantedTtlSeconds] = times.slice(2 * at, 2 * at + 2) as [number, number];
      if (ttlSeconds < 0) reject(errors.LeaseNotFound);
      else resolve({ ttlSeconds, grantedTtlSeconds, keys: [] });
    }
  }
}

/** The leader's response to a request of `LeaseTimeBatches`. */
export async function answerLeaseTimes(
  request: Buffer,
  timesOf: (leaseId: bigint) => Promise<LeaseAnswer>,
): Promise<Buffer> {
  const answers = await Promise.all(decodeNumbers(request).map(timesOf));
  return encodeNumbers(
    answers.flatMap(({ ttlSeconds, grantedTtlSeconds }) =>
      [ttlSeconds, grantedTtlSeconds].map(BigInt),
    ),
  );
}

function encodeNumbers(numbers: readonly bigint[]): Buffer {
  const bytes = Buffer.alloc(NUMBER_BYTES * numbers.length);
  for (const [at, number] of numbers.entries()) bytes.writeBigInt64BE(number, NUMBER_BYTES * at);
  return bytes;
}

function decodeNumbers(bytes: Buffer): bigint[] {
  const length = Math.floor(bytes.length / NUMBER_BYTES);
  return Array.from({ length }, (_, at) => bytes.readBigInt64BE(NUMBER_BYTES * at));
}
