/** A simulated cluster with clients, for the tests of forwarding and redirecting. */
import type { TestContext } from "node:test";
import { EtcdError } from "#errors";
import {
  decodeKeyValue,
  decodeWatchResponse,
  emptyPutRequest,
  emptyRangeRequest,
  encodePutRequest,
  encodeRangeRequest,
  encodeWatchRequest,
  marshal,
} from "#wire";
import { GoClient, type GoClientOptions, type ReopenedStream } from "./go-client.ts";
import { SimulatedCluster } from "./harness.ts";
import type { ClusterNode } from "./node.ts";
import { RpcCaller } from "./rpc-caller.ts";

export const PUT = "/etcdserverpb.KV/Put";
export const RANGE = "/etcdserverpb.KV/Range";
export const WATCH = "/etcdserverpb.Watch/Watch";
export const RENEW = "/etcdserverpb.Lease/LeaseKeepAlive";
export const putOf = (key: string) => marshal(encodePutRequest, { ...emptyPutRequest(), key });
export const getOf = (serializable: boolean) =>
  marshal(encodeRangeRequest, { ...emptyRangeRequest(), key: "k", serializable });
export const watchFrom = (startRevision: number) =>
  marshal(encodeWatchRequest, {
    kind: "create",
    create: {
      key: "k",
      rangeEnd: "",
      startRevision,
      filters: [],
      watchId: 0,
      progressNotify: false,
      prevKv: false,
      fragment: false,
    },
  });
export const WATCH_K = watchFrom(0);

export async function setUp(t: TestContext, seed = 1, size = 3, options = {}) {
  const cluster = await SimulatedCluster.start({ seed, size, ...options });
  t.after(() => cluster.abandon());
  const leader = await cluster.untilLeader();
  await cluster.untilApplied();
  const caller = new RpcCaller(cluster);
  const [follower, other] = cluster.followers() as [ClusterNode, ClusterNode];
  let puts = 0;
  return {
    ...{ cluster, caller, leader, follower, other },
    clientOf: (...nodes: ClusterNode[]) => new GoClient(cluster, caller, nodes),
    clientWith: (options: GoClientOptions, ...nodes: ClusterNode[]) =>
      new GoClient(cluster, caller, nodes, options),
    compact: (node: ClusterNode, revision: number) =>
      cluster.settled(
        cluster.propose(node, { kind: "compaction", compaction: { revision, physical: false } }),
      ),
    isolate: (node: ClusterNode) => {
      for (const peer of cluster.nodes)
        if (peer !== node) cluster.network.cut(node.host, peer.host);
    },
    grant: (id: bigint) =>
      cluster.settled(
        cluster.propose(leader, { kind: "leaseGrant", leaseGrant: { id, ttlSeconds: 600 } }),
      ),
    /** Starts 20 puts of new keys and 20 reads a second. */
    load: async (client: GoClient, forMs: number, timeoutMs?: number) => {
      const calls: Promise<string>[] = [];
      for (let ms = 0; ms < forMs; ms += 50) {
        calls.push(client.call(PUT, putOf(`p/${puts++}`), timeoutMs));
        calls.push(client.call(RANGE, getOf(false), timeoutMs));
        await cluster.run(50);
      }
      return calls;
    },
    failuresOf: async (calls: Promise<string>[]) =>
      (await cluster.settled(Promise.all(calls))).filter((outcome) => outcome !== "ok"),
  };
}

export type World = Awaited<ReturnType<typeof setUp>>;

/** Returns the function that ends the hang. */
export function hangDisk({ disk }: ClusterNode): () => void {
  const { delay } = disk;
  const { promise, resolve } = Promise.withResolvers<void>();
  Object.defineProperty(disk, "delay", { value: () => promise.then(delay), configurable: true });
  return resolve;
}

/** How often the key has been written. */
export function versionOf({ running }: ClusterNode, key: string): number {
  const found = running.kv.range({ ...emptyRangeRequest(), key });
  if (found instanceof EtcdError) throw found;
  return found.kvs.map((kv) => decodeKeyValue(kv).version)[0] ?? 0;
}

/** The revisions of the events that a stream has got, for one watch. */
export function revisionsOf({ messages }: ReopenedStream, id = 0): number[] {
  const responses = messages.map((bytes) => decodeWatchResponse(bytes));
  const events = responses.flatMap(({ watchId, events }) => (watchId === id ? events : []));
  return events.map(({ kv }) => decodeKeyValue(kv).modRevision);
}
