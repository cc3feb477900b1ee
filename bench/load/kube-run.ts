/**
 * The load of a kube-apiserver on a new cluster, without the apiserver: a fixed amount of work at a
 * moderate rate. Each resource has a connection to every member and one watch.
 */
import { setTimeout as pause } from "node:timers/promises";
import {
  decodeLeaseGrantResponse,
  encodeCompactionRequest,
  encodeLeaseGrantRequest,
  marshal,
} from "#wire";
import type { Figures } from "../cases.ts";
import { sumCpuMicros } from "../process-stats.ts";
import { type Channel, KV_COMPACT, LEASE_GRANT } from "./channel.ts";
import type { KubeJob } from "./jobs.ts";
import { KubeResource } from "./kube-resource.ts";
import { KubeWatch } from "./kube-watch.ts";
import { connectAll } from "./requests.ts";

const RESOURCES = 60;
/** This many Kubernetes resource types get 80 % of the objects; others, except events, the rest. */
const BUSY_RESOURCES = 2;
const WORKERS = 16;
const WRITES_PER_SECOND = 750;
const LISTS = 5;
const PROGRESS_ROUNDS = 20;
const LEASES = 3;
const EVENTS_PER_LEASE = 50;
const EVENT_TTL_SECONDS = 5;
/** The compaction interval, in writes rather than time, so a slower server does the same work. */
const COMPACT_EVERY_WRITES = 1_500;
const POLL_MS = 10;
const WAIT_MS_MAX = 60_000;

interface StoredObject {
  readonly resource: KubeResource;
  readonly key: string;
}

export async function runKube(job: KubeJob): Promise<Figures> {
  const members = job.ports.length;
  const channels = await connectAll(job.ports, RESOURCES * members);
  try {
    const run = new KubeRun();
    for (let index = 0; index < RESOURCES; index += 1) {
      const own = channels.slice(index * members, (index + 1) * members);
      await run.addResource(own, own[index % members] as Channel);
    }
    await run.awaitWatches();
    const startCpu = sumCpuMicros(job.serverPids) / 1000;
    const startedMs = performance.now();
    await run.work(job.objects);
    return {
      startCpu,
      totalCpu: sumCpuMicros(job.serverPids) / 1000,
      loadSeconds: (performance.now() - startedMs) / 1000,
    };
  } finally {
    for (const channel of channels) channel.close();
  }
}

class KubeRun {
  readonly #resources: KubeResource[] = [];
  readonly #watches: KubeWatch[] = [];
  #writes = 0;
  #nextCompaction = 0;

  async addResource(channels: readonly Channel[], watchChannel: Channel): Promise<void> {
    const resource = new KubeResource(`resource-${this.#resources.length}`, channels);
    this.#resources.push(resource);
    this.#watches.push(new KubeWatch(watchChannel, resource, await resource.list()));
  }

  awaitWatches(): Promise<void> {
    return this.#until("all watches", () => this.#watches.every((watch) => watch.isCreated));
  }

  async work(count: number): Promise<void> {
    const kinds = this.#resources.slice(0, -1);
    const events = this.#resources.at(-1) as KubeResource;
    const objects = Array.from({ length: count }, (_, index): StoredObject => {
      const kind = index % (index % 5 === 0 ? kinds.length : BUSY_RESOURCES);
      const resource = kinds[kind] as KubeResource;
      return { resource, key: resource.keyOf(index) };
    });
    await this.#paced(objects, ({ resource, key }) => resource.put(key));
    for (let lease = 0; lease < LEASES; lease += 1) await this.#putEvents(events, lease);
    for (let round = 0; round < LISTS; round += 1) {
      for (const resource of kinds) await resource.list();
    }
    await this.#paced(objects.slice(0, count / 2), ({ resource, key }) => resource.put(key));
    for (const object of objects.slice(0, PROGRESS_ROUNDS)) await this.#awaitProgress(object);
    await this.#paced(objects, ({ resource, key }) => resource.delete(key));
    // The watch reports a Kubernetes Event twice: when it is written, and when its lease expires.
    const wanted = this.#resources.map((each) => each.writes * (each === events ? 2 : 1));
    await this.#until("one watch event for each change", () =>
      this.#watches.every((watch, index) => watch.events === wanted[index]),
    );
  }

  async #putEvents(resource: KubeResource, round: number): Promise<void> {
    const grant = marshal(encodeLeaseGrantRequest, { ttlSeconds: EVENT_TTL_SECONDS, id: 0n });
    const { id } = decodeLeaseGrantResponse(await resource.call(LEASE_GRANT, grant));
    if (id === 0n) throw new Error("a lease has no ID");
    const events = Array.from({ length: EVENTS_PER_LEASE }, (_, index) => {
      return { resource, key: resource.keyOf(round * EVENTS_PER_LEASE + index) };
    });
    await this.#paced(events, ({ key }) => resource.put(key, id));
  }

  /** Mimics a consistent list: waits for an idle watch to reach another resource's last write. */
  async #awaitProgress({ resource, key }: StoredObject): Promise<void> {
    await resource.put(key);
    const watch = this.#watches[resource === this.#resources[0] ? 1 : 0] as KubeWatch;
    await this.#until("a progress notification", () => {
      if (watch.revision >= resource.revision) return true;
      watch.requestProgress();
      return false;
    });
  }

  async #paced(
    objects: readonly StoredObject[],
    write: (object: StoredObject) => Promise<void>,
  ): Promise<void> {
    const startedMs = performance.now();
    const queue = objects.entries();
    const worker = async (): Promise<void> => {
      for (const [index, object] of queue) {
        const earlyMs = startedMs + (index * 1000) / WRITES_PER_SECOND - performance.now();
        if (earlyMs > 0) await pause(earlyMs);
        await write(object);
        this.#writes += 1;
        if (this.#writes % COMPACT_EVERY_WRITES === 0) await this.#compact(object.resource);
      }
    };
    await Promise.all(Array.from({ length: WORKERS }, worker));
  }

  /** Like kube-apiserver, compacts to the revision that was current one period ago. */
  async #compact(resource: KubeResource): Promise<void> {
    const revision = this.#nextCompaction;
    this.#nextCompaction = resource.revision;
    if (revision === 0) return;
    const request = marshal(encodeCompactionRequest, { revision, physical: false });
    await resource.call(KV_COMPACT, request);
  }

  async #until(what: string, isDone: () => boolean): Promise<void> {
    const deadlineMs = performance.now() + WAIT_MS_MAX;
    for (;;) {
      for (const { error } of this.#watches) if (error !== undefined) throw error;
      if (isDone()) return;
      if (performance.now() > deadlineMs) throw new Error(`timed out waiting for ${what}`);
      await pause(POLL_MS);
    }
  }
}
