/**
 * Situations that etcd has fixed in watches and leases since 3.5.0, and that random requests do not
 * reach. Each runs on etcd and on Holdfast. The numbers are etcd's pull requests. Fixes that
 * need a snapshot or a change of leader have mutants, or tests in test/simulated/cluster/.
 */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { COMPARED_SERIES, etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import type { WatchResponse } from "../../support/harness/messages.ts";
import { etcdctl, http, type Server, start } from "../../support/harness/process.ts";

const skip = etcdBinaries().skip || (COMPARED_SERIES === "3.4" && "Debian's etcd lacks the fixes");

const isProgress = ({ created, canceled, events }: WatchResponse): boolean =>
  !created && !canceled && events.length === 0;
const revisionsIn = (responses: readonly WatchResponse[]) =>
  responses.flatMap(({ events }) => events.map(({ kv }) => kv?.modRevision));

for (const kind of ["etcd", "holdfast"] as const) {
  describe(`etcd's fixes on ${kind}`, { skip }, () => {
    const key = Buffer.from("k");
    let server: Server;
    let client: TestClient;
    before(async () => {
      server = await start(kind, {
        flags: ["--watch-progress-notify-interval=100ms", "--bcrypt-cost=4"],
      });
      client = new TestClient(server.address);
    });
    after(async () => {
      client.close();
      await server.dispose();
    });
    const put = async (): Promise<bigint> =>
      (await client.must(METHODS.put, { key })).header!.revision;

    test("watch: from a future revision → no progress below it, periodic or requested (20286)", async () => {
      const startRevision = (await put()) + 3n;
      const stream = client.watch();
      stream.send({ create: { key, startRevision, progressNotify: true, watchId: 1n } });
      stream.send({ progress: {} });
      stream.send({ create: { key: Buffer.from("quiet"), progressNotify: true, watchId: 2n } });
      await stream.until((all) => all.filter(isProgress).length >= 3);
      assert.deepEqual(
        [...new Set(stream.received.filter(isProgress).map((one) => one.watchId))],
        [2n],
      );
      for (let count = 0; count < 3; count += 1) await put();
      await stream.until((all) => revisionsIn(all).length > 0);
      assert.deepEqual(revisionsIn(stream.received), [startRevision]);
    });

    test("watch: progress is requested while it catches up → never answered before the events (15695)", async () => {
      const revisions = [await put(), await put()];
      const stream = client.watch();
      stream.send({ create: { key, startRevision: revisions[0]! } });
      stream.send({ progress: {} });
      await stream.until((all) => all.length > 1);
      assert.deepEqual(revisionsIn(stream.received.slice(0, 2)), revisions);
    });

    test("watch: from an old revision, without any event → progress requests are answered (17566)", async () => {
      const startRevision = await put();
      const stream = client.watch();
      stream.send({ create: { key: Buffer.from("quiet"), startRevision, progressNotify: true } });
      stream.send({ progress: {} });
      await stream.until((all) => all.some(isProgress));
      stream.send({ progress: {} });
      await stream.until((all) => all.some(({ watchId }) => watchId === -1n));
      assert.equal(stream.received.at(-1)?.header?.revision, startRevision);
    });

    test("watch: from a deletion at the compacted revision → gets it (19249)", async () => {
      await put();
      const { revision } = (await client.must(METHODS.deleteRange, { key })).header!;
      await client.must(METHODS.compact, { revision, physical: true });
      const stream = client.watch();
      stream.send({ create: { key, startRevision: revision } });
      await stream.until((all) => all.length > 1);
      assert.deepEqual(revisionsIn(stream.received), [revision]);
    });

    test("watch: more compacted watches than one batch → each is canceled, and none skips events (17612)", async () => {
      const startRevision = await put();
      const revision = await put();
      await client.must(METHODS.compact, { revision, physical: true });
      const stream = client.watch();
      for (let count = 0; count < 600; count += 1) stream.send({ create: { key, startRevision } });
      await stream.until(
        (all) => all.filter((one) => one.compactRevision === revision).length === 600,
      );
      assert.deepEqual(revisionsIn(stream.received), []);
    });

    test("watch: a negative revision → refused with ID -1, and watch 0 goes on (20707, 14563)", async () => {
      const stream = client.watch();
      stream.send({ create: { key } });
      stream.send({ create: { key, startRevision: -1n } });
      await stream.until((all) => all.length === 2);
      const revision = await put();
      await stream.until((all) => revisionsIn(all).includes(revision));
      assert.deepEqual(
        stream.received.map((one) => `${one.watchId} ${one.canceled}`),
        ["0 false", "-1 true", "0 false"],
      );
    });

    test("lease: renewed right after its grant, and right after its revocation → its TTL, then 0 (13932, 20615)", async () => {
      const stream = client.keepAlive();
      const { id } = await client.must(METHODS.leaseGrant, { ttl: 60n });
      stream.send({ id });
      await stream.until((all) => all.length === 1);
      await client.must(METHODS.leaseRevoke, { id });
      stream.send({ id });
      await stream.until((all) => all.length === 2);
      assert.deepEqual(
        stream.received.map(({ ttl }) => ttl),
        [60n, 0n],
      );
    });

    // Last, because it enables authentication.
    test("auth: a user may read one key → no watch from that key on, and no other key of a lease (GHSA-xg4h-6gfc-h4m8, 15815)", async () => {
      const { id } = await client.must(METHODS.leaseGrant, { ttl: 600n });
      await client.must(METHODS.put, { key: Buffer.from("secret"), lease: id });
      for (const line of [
        ...["role add r", "role grant-permission r read k", "user add u:p", "user grant-role u r"],
        ...["user add root:p", "auth enable"],
      ]) {
        assert.equal((await etcdctl(server, line.split(" "))).code, 0, line);
      }
      const login = await http(
        `${server.url}/v3/auth/authenticate`,
        "POST",
        '{"name":"u","password":"p"}',
      );
      client.metadata = { token: (JSON.parse(login.body) as { token: string }).token };
      const stream = client.watch();
      stream.send({ create: { key } });
      stream.send({ create: { key, rangeEnd: Buffer.of(0) } });
      await stream.until((all) => all.length === 2);
      assert.deepEqual(
        stream.received.map(({ canceled }) => canceled),
        [false, true],
      );
      await assert.rejects(
        client.must(METHODS.leaseTimeToLive, { id, keys: true }),
        /permission denied/,
      );
    });
  });
}
