/** Model-based tests of the client library's stateful parts. model.ts adds the faults. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import {
  ClientError,
  ClusterResetError,
  CompactedError,
  type Hold,
  type KeyValue,
  op,
  OutcomeUnknownError,
  type Session,
  type Watch,
} from "#client";
import { checkModel, Gate, type Run, TTL_SECONDS } from "./model.ts";

const ttlSeconds = TTL_SECONDS;
/** How long a call may take to end after its signal or timeout. */
const LATE_MS_MAX = 700;

const textsOf = (kvs: readonly KeyValue[]): Map<string, string> =>
  new Map(kvs.map(({ key, value }) => [String(key), String(value)]));

function expectClientError(error: unknown): undefined {
  if (!(error instanceof ClientError)) throw error;
}

function writer({ rig }: Run) {
  let count = 0;
  return {
    put: (pick: number) => rig.end(rig.admin.kv.put(`k/${pick % 2}`, String((count += 1)))),
    remove: (pick: number) => rig.end(rig.admin.kv.delete(`k/${pick % 2}`)),
  };
}

async function untilEqualToStore({ rig }: Run, copy: () => Map<string, string>): Promise<void> {
  const stored = textsOf(await rig.list("k/"));
  await rig.until(() => isDeepStrictEqual(copy(), stored), "the consumer equals the store");
}

test("watch: a consumer that applies its events equals the store, and gets none after its signal", () =>
  checkModel(["put", "put", "remove", "putBoth", "step", "step", "abort"], async (run) => {
    const { rig } = run;
    const client = run.client(0);
    const gate = new Gate();
    let copy = new Map<string, string>();
    let watch: Watch | undefined;
    let control = run.controller();
    let isOver = false;
    const follow = async (signal: AbortSignal): Promise<void> => {
      const read = await client.kv.get("k/", { prefix: true, withIncarnation: true, signal });
      copy = textsOf(read.kvs);
      let revision = read.header.revision;
      const from = { startRevision: revision + 1, incarnation: read.incarnation };
      watch = client.watch("k/", { prefix: true, ...from, signal });
      for await (const { events } of watch) {
        assert.ok(!signal.aborted, "a batch came after the signal");
        assert.ok((events[0]?.kv.modRevision ?? 0) > revision, "an event came twice");
        for (const { type, kv } of events) {
          if (type === "put") copy.set(String(kv.key), String(kv.value));
          else copy.delete(String(kv.key));
          revision = kv.modRevision;
        }
        await gate.pass();
      }
    };
    run.spawn(async () => {
      while (!isOver) {
        const { signal } = control;
        await follow(signal).catch((error: unknown) => {
          expectClientError(error);
          const isGone = error instanceof CompactedError || error instanceof ClusterResetError;
          const isTimeout = error instanceof ClientError && error.id === "DeadlineExceeded";
          assert.ok(signal.aborted || isGone || isTimeout, error as Error);
        });
      }
    });
    const abort = (): void => {
      const old = control;
      control = run.controller();
      old.abort();
    };
    const putBoth = async (pick: number): Promise<void> => {
      const scratch = Buffer.alloc(1);
      const txn = rig.admin.kv.txn();
      for (const at of [0, 1]) txn.andThen(op.put(`k/${at}`, scratch.fill(65 + pick + at)));
      await rig.end(txn.commit());
      const stored = (await rig.list("k/")).map(({ value }) => value[0]);
      assert.deepEqual(stored, [65 + pick, 66 + pick], "a reused buffer changed a transaction");
    };
    return {
      commands: { ...writer(run), putBoth, step: () => gate.step(), abort },
      finish: async () => {
        gate.open();
        await untilEqualToStore(run, () => copy);
        await rig.until(() => watch !== undefined && !watch.isStale);
        isOver = true;
        abort();
      },
    };
  }));

test("liveMap: a slow consumer that looks up the changed keys equals the store", () =>
  checkModel(["put", "remove", "step"], async (run) => {
    const { rig } = run;
    const control = run.controller();
    const map = await rig.end(run.client(0).liveMap("k/", { signal: control.signal }));
    const gate = new Gate();
    const copy = new Map<string, string>();
    run.spawn(async () => {
      for await (const changed of map) {
        assert.ok(!control.signal.aborted, "a change came after the signal");
        for (const key of changed) {
          await gate.pass();
          const value = map.get(key);
          await gate.pass();
          if (value === undefined) copy.delete(key);
          else copy.set(key, String(value));
        }
      }
    });
    return {
      commands: { ...writer(run), step: () => gate.step() },
      finish: async () => {
        gate.open();
        await untilEqualToStore(run, () => copy);
        await rig.until(() => !map.isStale);
        await writer(run).put(0);
        control.abort();
      },
    };
  }));

test("session: lasts while nothing fails, and knows of its loss before its keys go", () =>
  checkModel(["open", "adopt", "close", "idle"], async (run) => {
    const { rig } = run;
    const open = new Map<Session, number>();
    let isOver = false;
    const close = (session: Session): Promise<void> => {
      open.delete(session);
      return session.close().catch(expectClientError);
    };
    const keep = async (opening: Promise<Session>): Promise<void> => {
      const { restores } = run;
      const session = await opening.catch(expectClientError);
      if (session === undefined) return;
      if (isOver) await close(session);
      else open.set(session, restores);
    };
    const adopt = async (pick: number): Promise<void> => {
      const { id } = await rig.end(rig.admin.lease.grant(ttlSeconds));
      // An ID that went through JSON must either work or be refused.
      const opening = (lease: unknown) => run.client(pick).session({ lease: lease as bigint });
      const refused = (error: unknown) =>
        error instanceof TypeError ? opening(id) : Promise.reject(error);
      run.spawn(() => keep(opening(String(id)).catch(refused)));
    };
    const checkLeases = async (): Promise<void> => {
      // A session that opens meanwhile can get its lease after the list was read.
      const before = [...open];
      const { leases } = await rig.end(rig.admin.lease.leases());
      for (const [{ lease, lost }, restores] of before) {
        if (run.faults === 0) assert.ok(!lost.aborted, "a session was lost without a fault");
        if (restores !== run.restores) continue;
        assert.ok(lost.aborted || leases.includes(BigInt(lease)), "a lease ended unnoticed");
      }
    };
    return {
      commands: {
        open: (pick) => run.spawn(() => keep(run.client(pick).session({ ttlSeconds }))),
        adopt,
        close: (pick) => {
          const session = [...open.keys()][pick % open.size];
          if (session !== undefined) run.spawn(() => close(session));
        },
        idle: async (pick) => {
          await rig.pass(pick === 0 ? 11_000 : 200);
          await checkLeases();
        },
      },
      finish: async () => {
        await checkLeases();
        isOver = true;
        await rig.end(Promise.all([...open.keys()].map(close)));
      },
    };
  }));

/** The holders of one lock or leadership, of whom only one may believe that it has it. */
class Holders {
  readonly #run: Run;
  readonly #held = new Map<() => void, { lost: AbortSignal; token: number; restores: number }>();
  /** The tokens of holders whose lease someone else has revoked. */
  readonly revoked = new Set<number>();
  isOver = false;

  constructor(run: Run) {
    this.#run = run;
  }

  get count(): number {
    return this.#held.size;
  }

  /** Resolves when the test releases the holder, or `lost` is aborted. */
  async hold(lost: AbortSignal, token: number, restores: number): Promise<void> {
    // A holder from before a restore cannot know of it at once.
    for (const other of this.#held.values()) {
      if (other.restores !== restores || restores !== this.#run.restores || lost.aborted) continue;
      const isRevoked = this.revoked.has(other.token) || this.revoked.has(token);
      assert.ok(
        other.lost.aborted || isRevoked,
        `${other.token} and ${token} hold the lock together`,
      );
    }
    if (this.isOver || lost.aborted) return;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#held.set(resolve, { lost, token, restores });
    lost.addEventListener("abort", () => resolve());
    await promise;
    this.#held.delete(resolve);
  }

  release(): void {
    for (const release of this.#held.keys()) release();
  }
}

test("lock and withLock: one holder at a time, and a wait ends at its signal or timeout", () =>
  checkModel(["lock", "withLock", "release", "abort", "idle"], async (run) => {
    const { rig } = run;
    const holders = new Holders(run);
    const waits = new Set<{ control: AbortController; dueMs: number }>();
    const begin = (pick: number) => {
      const timeoutMs = pick < 6 ? 400 : undefined;
      const wait = {
        control: run.controller(),
        dueMs: rig.time.monotonicMs() + (timeoutMs ?? Infinity),
      };
      waits.add(wait);
      return { options: { signal: wait.control.signal, timeoutMs }, end: () => waits.delete(wait) };
    };
    const lock = async (pick: number): Promise<void> => {
      const { restores } = run;
      const session = await run.client(pick).session({ ttlSeconds });
      const { options, end } = begin(pick);
      try {
        const held = await run.client(pick).lock("l", session, options).finally(end);
        await holders.hold(held.lost, held.revision, restores);
        await held.unlock();
      } finally {
        await session.close().catch(expectClientError);
      }
    };
    const withLock = async (pick: number): Promise<void> => {
      const { restores } = run;
      const { options, end } = begin(pick);
      const work = ({ signal, token }: Hold) => (end(), holders.hold(signal, token, restores));
      await run
        .client(pick)
        .withLock("l", work, { ...options, ttlSeconds })
        .finally(end);
    };
    return {
      commands: {
        lock: (pick) => run.spawn(() => lock(pick).catch(expectClientError)),
        withLock: (pick) => run.spawn(() => withLock(pick).catch(expectClientError)),
        release: () => holders.release(),
        abort: (pick) => {
          const wait = [...waits][pick % waits.size];
          if (wait === undefined) return;
          // An abort can hide the response to a grant.
          run.faults += 1;
          wait.dueMs = Math.min(wait.dueMs, rig.time.monotonicMs());
          wait.control.abort();
        },
        idle: () => rig.pass(600),
      },
      check: () => {
        const isLate = [...waits].some(({ dueMs }) => rig.time.monotonicMs() > dueMs + LATE_MS_MAX);
        assert.ok(!isLate, "a wait outlasted its signal or timeout");
      },
      finish: async () => {
        holders.isOver = true;
        holders.release();
        await rig.until(() => waits.size === 0);
      },
    };
  }));

test("lead and observe: one leader at a time, whom a slow observer ends up knowing", () =>
  checkModel(["join", "leave", "revoke", "step", "step"], async (run) => {
    const { rig } = run;
    const holders = new Holders(run);
    const candidates: AbortController[] = [];
    let count = 0;
    const join = (pick: number): void => {
      const control = run.controller();
      candidates.push(control);
      const work = ({ signal, token }: Hold) => holders.hold(signal, token, run.restores);
      const election = run.client(pick).election("e");
      run.spawn(() =>
        election.lead(`c${(count += 1)}`, work, { signal: control.signal, ttlSeconds }),
      );
    };
    const gate = new Gate();
    const observing = run.controller();
    let seen: string | undefined;
    run.spawn(async () => {
      const { signal } = observing;
      while (!signal.aborted) {
        try {
          for await (const { value } of run.client(0).election("e").observe({ signal })) {
            assert.ok(!signal.aborted, "a leader came after the signal");
            seen = String(value);
            await gate.pass();
          }
        } catch (error) {
          expectClientError(error);
        }
      }
    });
    const oldest = async () =>
      (await rig.list("e/")).toSorted((a, b) => a.createRevision - b.createRevision)[0];
    return {
      commands: {
        join,
        leave: (pick) => {
          run.faults += 1;
          candidates.splice(pick % candidates.length, 1)[0]?.abort();
        },
        revoke: async () => {
          const leader = await oldest();
          if (leader === undefined) return;
          // A leader learns of a revocation late, as of a restore.
          holders.revoked.add(leader.createRevision);
          await rig.end(rig.admin.lease.revoke(leader.lease)).catch(expectClientError);
        },
        step: () => gate.step(),
      },
      finish: async () => {
        join(0);
        gate.open();
        await rig.pass(3 * ttlSeconds * 1000);
        await rig.until(() => holders.count === 1);
        const leader = String((await oldest())?.value);
        await rig.until(() => seen === leader);
        for (const control of [observing, ...candidates]) control.abort();
      },
    };
  }));

test("update: is applied once if it resolves, at most once if its outcome is unknown, else never", () =>
  checkModel(["update", "update", "abort", "step"], async (run) => {
    const { rig } = run;
    const gate = new Gate();
    const controls: AbortController[] = [];
    const outcomes = new Map<string, "applied" | "unknown" | "failed">();
    const began = new Map<string, number>();
    // These restores reuse revisions. An update that read before one can then overwrite a later
    // write that happens to have the same revision.
    let overlapped = -1;
    const update = async (pick: number): Promise<void> => {
      const control = run.controller();
      const id = `u${controls.push(control)}`;
      const { restores } = run;
      const append = async (old: Buffer | undefined): Promise<string> => {
        assert.ok(!control.signal.aborted, "the function ran after the signal");
        if (pick > 8) await gate.pass();
        return `${old ?? ""} ${id}`;
      };
      try {
        await run.client(pick).kv.update("list", append, { signal: control.signal });
        outcomes.set(id, "applied");
      } catch (error) {
        expectClientError(error);
        outcomes.set(id, error instanceof OutcomeUnknownError ? "unknown" : "failed");
      }
      began.set(id, restores);
      if (restores < run.restores && outcomes.get(id) !== "failed") overlapped = run.restores;
    };
    return {
      commands: {
        update: (pick) => run.spawn(() => update(pick)),
        abort: (pick) => controls.at(-1 - (pick % 3))?.abort(),
        step: () => gate.step(),
      },
      finish: async () => {
        gate.open();
        await rig.until(() => outcomes.size === controls.length);
        const ids = String((await rig.list("list"))[0]?.value).split(" ");
        for (const [id, outcome] of outcomes) {
          const times = ids.filter((one) => one === id).length;
          const isKept = began.get(id) === run.restores && overlapped < run.restores;
          const least = outcome === "applied" && isKept ? 1 : 0;
          assert.ok(
            times >= least && times <= (outcome === "failed" ? 0 : 1),
            `${id} ${outcome}: ${times}`,
          );
        }
      },
    };
  }));

test("register: the key returns after every fault, and goes with its registration", () =>
  checkModel(["remove", "overwrite", "revoke", "takeOver"], async (run) => {
    const { rig } = run;
    const control = run.controller();
    const own = await rig.end(
      run.client(0).register("r", "own", { ttlSeconds, signal: control.signal }),
    );
    const revoke = async (): Promise<void> => {
      const lease = (await rig.list("r"))[0]?.lease;
      if (lease) await rig.end(rig.admin.lease.revoke(lease)).catch(expectClientError);
    };
    const takeOver = async (): Promise<void> => {
      const other = await rig.end(rig.admin.register("r", "other", { ttlSeconds }));
      await rig.pass(300);
      assert.equal(String((await rig.list("r"))[0]?.value), "other");
      await rig.end(other.close());
    };
    return {
      commands: {
        remove: () => rig.end(rig.admin.kv.delete("r")),
        overwrite: () => rig.end(rig.admin.kv.put("r", "plain")),
        revoke,
        takeOver,
      },
      finish: async () => {
        await rig.pass(3 * ttlSeconds * 1000);
        const [pair] = await rig.list("r");
        assert.deepEqual(
          [String(pair?.value), pair?.lease !== 0n, own.isRegistered],
          ["own", true, true],
        );
        if (run.faults % 2 === 0) control.abort();
        else await rig.end(own.close());
        await rig.settle();
        assert.deepEqual(await rig.list("r"), []);
      },
    };
  }));
