/** What must hold while `holdfast health` is green. Each is checked from outside, by its result. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { METHODS } from "../../support/harness/client.ts";
import { poll } from "../../support/harness/process.ts";
import { Connection } from "./application.ts";
import { BACKUPS, has, LOG_PERIOD_SECONDS } from "./features.ts";
import { Violation } from "./shell.ts";
import type { Health, Site } from "./site.ts";

/** A write that was made after the step, and beside it a key whose lease nobody renews. */
export interface Marker {
  readonly key: string;
  readonly revision: bigint;
  readonly atMs: number;
}

interface Promised {
  readonly name: string;
  readonly applies?: (site: Site) => boolean;
  /** How long health may stay green while it is broken: the time to notice, or to catch up. */
  readonly graceSeconds?: number;
  /** Throws if it is broken. */
  readonly check: (site: Site, seen: { marker: Marker; health: Health }) => Promise<void> | void;
}

/** Runs a command as a service's user, in the group that may read the audit log. */
const AS_SERVICE = "setpriv --reuid nobody --regid 4 --clear-groups";
/** Only the checks renew it, so it has a checkpoint during most steps. */
const OLD_LEASE = { id: 0x01dn, ttl: 100n };
const EVERYTHING = { key: Buffer.from([0]), rangeEnd: Buffer.from([0]) };
const REFUSAL = /user name is empty|No connection established|Connection dropped|E(CONNRESET|PIPE)/;

async function succeeds(site: Site, command: string): Promise<string> {
  const { code, stdout, stderr } = await site.try(command);
  assert.ok(code === 0, `${command}: ${stderr || "fails"}`);
  return stdout;
}

export async function isRefusedEverywhere(site: Site, name: string | undefined): Promise<void> {
  for (const host of site.servers) {
    using connection = new Connection(host, { ...(name && { name }), ca: site.caOf("root") });
    const outcome = await connection.put("/intruder").then(() => "it can write", String);
    assert.ok(REFUSAL.test(outcome), `at h${host}: ${outcome}`);
  }
}

/**
 * Restores the newest backup. Throws a `Violation` if that succeeds with a state that this cluster
 * never had, which no grace period excuses.
 */
export async function restoredRevision(site: Site): Promise<bigint> {
  const verify = `holdfast utl backup verify ${site.backups} --scratch-dir scratch -w json`;
  const restored = JSON.parse(await succeeds(site, verify)) as { revision: number; keys: number };
  const revision = BigInt(restored.revision);
  using connection = site.connect(site.hosts[0]!);
  const had = await connection
    .call(METHODS.range, { ...EVERYTHING, revision, countOnly: true })
    .then(({ count }) => `had ${count}`, String);
  if (had === `had ${restored.keys}`) return revision;
  assert.match(had, /^had |future revision/);
  const detail = `it has ${restored.keys} keys at revision ${revision}; the cluster: ${had}`;
  throw new Violation("a restore gives this cluster's history", detail);
}

export const PROMISES: readonly Promised[] = [
  {
    name: "the hosts are the voters and the replicas",
    check(site, { health }) {
      const roles = health.members?.map(({ name, role }) =>
        role === "learner" || role === "replica" ? `${role} ${name}` : name,
      );
      const replicas = site.replicas.map((host) => `replica h${host}`);
      assert.deepEqual(
        roles?.sort(),
        [...site.hosts.map((host) => `h${host}`), ...replicas].sort(),
      );
    },
  },
  {
    name: "all members respond as one etcd version",
    applies: ({ program }) => program === "current",
    check: (_, { health: { members = [] } }) =>
      assert.equal(new Set(members.map(({ version }) => version)).size, 1),
  },
  {
    name: "each endpoint serves",
    async check(site) {
      for (const host of site.servers) {
        using connection = site.connect(host);
        await connection.put("/probe");
      }
    },
  },
  {
    name: "a stranger is refused",
    applies: (site) => has(site, "auth", "own-ca", "secret"),
    graceSeconds: 10,
    check: (site) => isRefusedEverywhere(site, undefined),
  },
  {
    name: "a revoked client is refused",
    graceSeconds: 20,
    async check(site) {
      for (const name of site.revoked) await isRefusedEverywhere(site, name);
    },
  },
  {
    name: "a client that read its CA file at start can reconnect",
    graceSeconds: 30,
    async check(site) {
      for (const host of site.servers) {
        using connection = new Connection(host, site.application.identity);
        await connection.put("/probe");
      }
    },
  },
  {
    name: "a client can read its certificate",
    applies: (site) => site.clientTls !== undefined,
    graceSeconds: 0,
    check: async (site) => void (await succeeds(site, `${AS_SERVICE} cat app/*.pem`)),
  },
  {
    name: "a prefix quota is enforced",
    applies: (site) => has(site, "quotas"),
    async check(site) {
      using connection = site.connect(site.servers.at(-1)!);
      await assert.rejects(connection.put("/limited/large", "x".repeat(2_000)), /quota exceeded/);
    },
  },
  {
    name: "the audit log has the last write",
    applies: (site) => has(site, "audit-file", "audit-pipe"),
    async check(site, { marker }) {
      const files = has(site, "audit-file") ? "audit/*" : "shipped";
      for (const host of site.servers) {
        await succeeds(site, `${AS_SERVICE} grep -qF '"${marker.key}"' h${host}/${files}`);
      }
    },
  },
  {
    name: "the preferred member leads",
    applies: (site) => has(site, "priorities"),
    check: (site, { health }) => assert.equal(health.leader, `h${site.hosts[0]}`),
  },
  {
    name: "the backups restore the cluster's history",
    applies: (site) => has(site, ...BACKUPS),
    graceSeconds: 100,
    async check(site, { marker }) {
      // A restore takes much CPU time, so wait until it can succeed.
      await sleep(Math.max(0, marker.atMs + (LOG_PERIOD_SECONDS + 1) * 1_000 - performance.now()));
      const revision = await restoredRevision(site);
      assert.ok(revision >= marker.revision, `they end at ${revision}, before ${marker.revision}`);
    },
  },
  {
    name: "a lock changes hands",
    async check({ application: { locks } }, { marker }) {
      const isTaken = async () => locks.lastTurnMs > marker.atMs - 3_000;
      await poll(`a turn at the lock (last error: ${locks.lastError})`, isTaken, 10_000);
    },
  },
  {
    name: "an abandoned lease expires",
    async check(site, { marker }) {
      using connection = site.connect(site.hosts[0]!);
      const key = Buffer.from(`/leased${marker.key}`);
      const isGone = async () => (await connection.call(METHODS.range, { key })).kvs.length === 0;
      await poll("the deletion of its key", isGone, 10_000);
    },
  },
  {
    name: "an old lease is renewed to its full TTL",
    async check(site) {
      using connection = site.connect(site.hosts[0]!);
      const sinceMs = performance.now();
      if (!(await connection.renew(OLD_LEASE.id))) {
        return void (await connection.call(METHODS.leaseGrant, OLD_LEASE));
      }
      const { ttl } = await connection.call(METHODS.leaseTimeToLive, { id: OLD_LEASE.id });
      const lackMs = Number(OLD_LEASE.ttl - ttl) * 1_000 - (performance.now() - sinceMs);
      if (lackMs > 2_000) throw new Violation("a renewal lasts", `${ttl} of ${OLD_LEASE.ttl} s`);
    },
  },
  {
    name: "the application's watch shows its changes",
    async check({ application }, { marker }) {
      await poll("a new event", async () => application.watchedRevision > marker.revision, 10_000);
    },
  },
  {
    name: "the application's live map equals the store",
    check: ({ application }) => application.markers.assertCurrent(),
  },
];
