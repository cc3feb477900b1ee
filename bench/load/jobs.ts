/** The jobs that the benchmark sends to a load generator process, one at a time, as JSON. */
import type { Figures, OperationName, RequestCounts } from "../cases.ts";

interface JobBase {
  readonly port: number;
}

/** Waits for the first successful linearizable range. Reports `restartMs`, since `startedNs`. */
export interface AwaitReadyJob extends JobBase {
  readonly kind: "await-ready";
  /** `process.hrtime.bigint()` of any process on this machine, in decimal. */
  readonly startedNs: string;
  readonly timeoutSeconds: number;
  /** The pause between attempts, each of which costs the server a connection. */
  readonly retryMs?: number;
}

/** Stores `keys` keys in transactions of many puts. Reports `loadSeconds`. */
export interface PreloadJob extends JobBase {
  readonly kind: "preload";
  readonly keys: number;
  readonly valueBytes: number;
  /** "shuffled": the ordered keys, written so that neighbors are far apart in the store. */
  readonly order: "ordered" | "shuffled" | "scattered";
  /** The number of the first key; 0 if left out. */
  readonly firstKey?: number;
  readonly putsPerTxn?: number;
}

/** `port` is the first of `ports`; connections are spread evenly over all of them. */
export interface RequestsJob extends JobBase {
  readonly kind: "requests";
  readonly ports: readonly number[];
  readonly operation: OperationName;
  readonly clients: number;
  readonly connections: number;
  readonly preloadKeys: number;
  readonly valueBytes?: number | undefined;
  readonly counts?: RequestCounts | undefined;
  readonly warmupSeconds: number;
  readonly seconds: number;
  readonly rate: number;
  readonly serverPids: readonly number[];
  readonly seed: number;
}

/** The writer puts at `port`, which is the first of `ports`. */
export interface WatchJob extends JobBase {
  readonly kind: "watch";
  readonly ports: readonly number[];
  readonly watchers: number;
  readonly connections: number;
  readonly aheadMax: number;
  readonly warmupSeconds: number;
  readonly seconds: number;
  readonly serverPids: readonly number[];
}

/** Repeatedly reads all the ordered keys in a single Range, until the time is up. */
export interface LargeReadJob extends JobBase {
  readonly kind: "large-read";
  readonly keys: number;
  readonly seconds: number;
}

/** Creates, lists, updates and deletes `objects` objects as kube-apiserver would. */
export interface KubeJob {
  readonly kind: "kube";
  readonly ports: readonly number[];
  readonly objects: number;
  readonly serverPids: readonly number[];
}

export type Job = AwaitReadyJob | PreloadJob | RequestsJob | WatchJob | LargeReadJob | KubeJob;

export type JobAnswer =
  | { readonly kind: "done"; readonly figures: Figures }
  | { readonly kind: "failed"; readonly message: string };
