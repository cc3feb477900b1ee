/** The client library's locks and elections on an in-process member, when requests arrive late. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { Client } from "../../../src/clients/client/client.ts";
import { deadlineExceeded, isRefusal } from "../../../src/clients/client/error.ts";
import type { Session } from "../../../src/clients/client/session.ts";
import { Store } from "../../../src/clients/client/store.ts";
import type { TxnParts } from "../../../src/clients/client/txn.ts";
import type { UnaryOptions } from "../../../src/clients/client/unary-call.ts";
import { connectionPair, type PairedConnection } from "#fakes";
import { Service } from "../../simulated/service/harness.ts";

async function open(t: TestContext) {
  const service = await Service.open();
  const ends: PairedConnection[] = [];
  const round = service.round.bind(service);
  service.round = () => {
    for (const end of ends) if (!end.isClosed) end.deliver();
    return round();
  };
  const { time } = service;
  const fakes = { clock: time, timers: time, backgroundTimers: time };
  const connect = () => {
    const [ours, theirs] = connectionPair();
    ends.push(ours, theirs);
    service.server.serve(theirs);
    return Promise.resolve(Object.assign(ours, { start: () => undefined }));
  };
  const entropy = { bytes: (count: number) => Buffer.alloc(count, 1) };
  const client = new Client({ endpoints: ["m:1"] }, { ...fakes, entropy, open: connect });
  t.after(() => client.close());
  const end = <T>(promise: Promise<T>): Promise<T> => service.until(promise);
  const commit = client.kv.commit.bind(client.kv);
  return {
    client,
    end,
    settle: () => service.pass(500),
    queued: async () => (await end(client.kv.get("n/", { prefix: true }))).count,
    /** Times out the next txn, after its commit if `isApplied`. Returns a function to resend it. */
    delayNext: (isApplied = false): (() => Promise<unknown>) => {
      let late: TxnParts | undefined;
      const timeOut = async (txn: TxnParts, options: UnaryOptions = {}) => {
        late = txn;
        options.onUnknownOutcome?.();
        if (isApplied) await commit(txn);
        throw deadlineExceeded();
      };
      t.mock.method(Store.prototype, "commit", timeOut, { times: 1 });
      return () => end(commit(late ?? assert.fail("no transaction was delayed")));
    },
  };
}

type Acquire = (
  client: Client,
  session: Session,
  signal?: AbortSignal,
) => Promise<() => Promise<unknown>>;

const KINDS: Readonly<Record<string, Acquire>> = {
  lock: async (client, session, signal) => {
    const lock = await client.lock("n", session, { signal });
    return () => lock.unlock();
  },
  campaign: async (client, session, signal) => {
    const leadership = await client.election("n").campaign(session, "v", { signal });
    return () => leadership.resign();
  },
};

for (const [kind, acquire] of Object.entries(KINDS)) {
  test(`${kind}: a waiter's delete times out and arrives after its next acquisition → the lock key stays`, async (t) => {
    const { client, end, settle, queued, delayNext } = await open(t);
    const [one, two] = await end(Promise.all([client.session(), client.session()]));
    const release = await end(acquire(client, one));
    const control = new AbortController();
    const aborted = acquire(client, two, control.signal);
    await settle();
    const arrive = delayNext();
    control.abort();
    await assert.rejects(end(aborted), /context canceled/);
    await settle();
    assert.equal(await queued(), 1, "the withdrawal was tried again");
    await end(release());
    await end(acquire(client, two));
    await arrive();
    assert.equal(await queued(), 1);
  });

  test(`${kind}: a timed-out release arrives after the same lease has acquired again → the lock key stays`, async (t) => {
    const { client, end, queued, delayNext } = await open(t);
    const session = await end(client.session());
    const release = await end(acquire(client, session));
    const arrive = delayNext();
    await assert.rejects(end(release()), /deadline/);
    await end(acquire(client, await end(client.session({ lease: session.lease }))));
    await arrive();
    assert.equal(await queued(), 1);
  });

  test(`${kind}: the response to a lock request is lost → its key is removed`, async (t) => {
    const { client, end, queued, delayNext } = await open(t);
    const session = await end(client.session());
    delayNext(true);
    await assert.rejects(end(acquire(client, session)), /deadline/);
    assert.equal(await queued(), 0);
  });

  test(`${kind}: a second acquire call with the holder's lease is aborted → the holder's lock key stays`, async (t) => {
    const { client, end, queued } = await open(t);
    const session = await end(client.session());
    await end(acquire(client, session));
    for (const other of [session, await end(client.session({ lease: session.lease }))]) {
      const control = new AbortController();
      const second = acquire(client, other, control.signal);
      setImmediate(() => control.abort());
      await assert.rejects(end(second), /context canceled/);
      assert.equal(await queued(), 1);
    }
  });

  test(`${kind}: a waiter's lease is revoked → its call fails with SessionExpired before the next renewal`, async (t) => {
    const { client, end, settle } = await open(t);
    const [one, two] = await end(Promise.all([client.session(), client.session()]));
    await end(acquire(client, one));
    const waiting = acquire(client, two);
    await settle();
    const told = assert.rejects(waiting, (error) => isRefusal(error, "SessionExpired"));
    await end(Promise.all([client.lease.revoke(two.lease), told]));
  });

  test(`${kind}: two sessions wait with the same lease, and the second gives up → the first gets the lock`, async (t) => {
    const { client, end, settle } = await open(t);
    const [one, two] = await end(Promise.all([client.session(), client.session()]));
    const release = await end(acquire(client, one));
    const waiting = acquire(client, two);
    await settle();
    const control = new AbortController();
    const twin = acquire(client, await end(client.session({ lease: two.lease })), control.signal);
    await settle();
    control.abort();
    await assert.rejects(end(twin), /context canceled/);
    await end(release());
    await end(waiting);
    const { kvs } = await end(client.kv.get("n/", { prefix: true }));
    assert.deepEqual(
      kvs.map(({ lease }) => lease),
      [two.lease],
    );
  });
}
