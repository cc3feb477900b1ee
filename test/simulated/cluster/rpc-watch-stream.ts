/** A client's Watch stream to a simulated member. It ends with its last watch. */
import {
  decodeWatchResponse,
  encodeWatchRequest,
  marshal,
  type WatchId,
  type WatchResponse,
  type WatchRequest as WireRequest,
} from "#wire";
import type { WatchHandle, WatchHandlers } from "../../support/model/endpoint.ts";
import type { WatchRequest } from "../../support/model/history.ts";
import { responseText, watchText } from "./call-text.ts";
import type { SimulatedCluster } from "./harness.ts";
import { DRAIN_MAX_MS } from "./member-endpoint.ts";
import { createOf, eventsOf } from "./model-messages.ts";
import type { ClusterNode } from "./node.ts";
import { NodeCall } from "./node-call.ts";

/** The watch ID in the response to a progress request. */
const ALL_WATCHES = -1;

interface Watch {
  /** Undefined once the client has closed the watch. */
  handlers: WatchHandlers | undefined;
}

export class RpcWatchStream {
  readonly name: string;
  isOpen = true;
  readonly #cluster: SimulatedCluster;
  readonly #call: NodeCall;
  readonly #forget: () => void;
  /** Oldest first. */
  readonly #creating: Watch[] = [];
  readonly #watches = new Map<WatchId, Watch>();

  /** `isSlow` says after each response whether the client applies backpressure. */
  constructor(cluster: SimulatedCluster, node: ClusterNode, isSlow: () => boolean) {
    cluster.calls += 1;
    this.name = `${node.host} stream ${cluster.calls}`;
    this.#cluster = cluster;
    const peer = { address: `client:${cluster.calls}`, isTls: false };
    this.#call = new NodeCall(
      node,
      "/etcdserverpb.Watch/Watch",
      { peer },
      {
        onMessage: (bytes) => {
          if (this.isOpen) this.#onResponse(decodeWatchResponse(bytes));
          if (!isSlow()) return true;
          cluster.time.after(1 + cluster.prng.below(DRAIN_MAX_MS), () => this.#call.drained());
          return false;
        },
        onEnd: (error) => this.#end(error),
      },
    );
    this.#forget = cluster.forwarded.onUntrusted(peer, node, () => this.#end("not believed"));
  }

  get isWaiting(): boolean {
    const isCanceling = this.#all.some(({ handlers }) => handlers === undefined);
    return this.isOpen && (isCanceling || this.#creating.length > 0);
  }

  get #all(): Watch[] {
    return [...this.#creating, ...this.#watches.values()];
  }

  add(request: WatchRequest, handlers: WatchHandlers): WatchHandle {
    this.#cluster.note(`${this.name}: watch ${watchText(request)}`);
    const watch: Watch = { handlers };
    this.#creating.push(watch);
    this.#send({ kind: "create", create: createOf(request) });
    return {
      requestProgress: () => this.#send({ kind: "progress" }),
      close: () => this.#close(watch),
    };
  }

  #send(request: WireRequest): void {
    if (this.isOpen) this.#call.send(marshal(encodeWatchRequest, request));
  }

  #close(watch: Watch): void {
    watch.handlers = undefined;
    if (this.#all.every(({ handlers }) => handlers === undefined)) return this.#end("closed");
    for (const [watchId, known] of this.#watches) {
      if (known === watch) this.#send({ kind: "cancel", watchId });
    }
  }

  #end(why: string): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.#cluster.note(`${this.name} ends: ${why}`);
    this.#forget();
    this.#call.cancel();
    for (const { handlers } of this.#all) handlers?.ended();
  }

  #onResponse(wire: WatchResponse): void {
    const { watchId, canceled, compactRevision } = wire;
    if (wire.created) return this.#onCreated(wire);
    const response = {
      revision: wire.header.revision,
      events: eventsOf(wire),
      isProgress: !canceled && wire.events.length === 0,
      isFragment: wire.fragment,
      isCanceled: canceled,
      compactRevision,
    };
    const { trace, nowMs } = this.#cluster;
    if (trace.isRead) trace.detail(nowMs, `${this.name}/${watchId}: ${responseText(response)}`);
    if (watchId === ALL_WATCHES) {
      for (const { handlers } of this.#watches.values()) handlers?.response(response);
      return;
    }
    const watch = this.#watches.get(watchId);
    if (watch === undefined) return this.#breach(`a response for the unknown watch ${watchId}`);
    watch.handlers?.response(response);
    if (!canceled) return;
    this.#watches.delete(watchId);
    this.#close(watch);
  }

  #onCreated({ watchId, header, canceled, cancelReason }: WatchResponse): void {
    const watch = this.#creating.shift();
    if (canceled) return this.#breach(`a valid watch was refused: ${cancelReason}`);
    if (watch === undefined || this.#watches.has(watchId)) {
      return this.#breach(`watch ${watchId} was created twice`);
    }
    this.#cluster.note(`${this.name}/${watchId}: created at ${header.revision}`);
    this.#watches.set(watchId, watch);
    if (watch.handlers === undefined) this.#close(watch);
    else watch.handlers.created(header.revision);
  }

  /** An exception would only fail the call, since this runs inside the member's handler. */
  #breach(text: string): void {
    this.#cluster.invariants.breaches.push(`watch: ${this.name}: ${text}`);
  }
}
