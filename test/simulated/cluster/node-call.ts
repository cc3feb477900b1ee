/**
 * A call to a handler of a simulated member. As from a socket, the member gets what the client does
 * in order, in a turn of its own, and not while it is paused.
 */
import { Deque } from "#base";
import type { SimulatedProcess } from "#fakes";
import { type CallOrigin, LocalCall, wholeMessages } from "#grpc";
import type { ClusterNode } from "./node.ts";

const CALLER = {
  peer: { address: "client", isTls: false },
  metadata: [],
  deadlineMs: Number.POSITIVE_INFINITY,
};

interface CallEvents {
  /** False asks the member to wait until `drained` is called. */
  readonly onMessage: (message: Buffer) => boolean;
  /** `error` is empty after success. */
  readonly onEnd: (error: string) => void;
}

export class NodeCall {
  readonly #process: SimulatedProcess;
  readonly #call: LocalCall;
  readonly #unread = new Deque<Buffer>();

  constructor(node: ClusterNode, path: string, origin: Partial<CallOrigin>, events: CallEvents) {
    const { process } = node;
    const method = node.rpc.methods.get(path);
    if (method === undefined) throw new Error(`there is no method ${path}`);
    const receiver = wholeMessages(events.onMessage, (_code, error) => events.onEnd(error));
    this.#process = process;
    this.#call = new LocalCall({ path, method }, { ...CALLER, ...origin }, receiver);
    // Clients go on for a moment after a failed run has been abandoned.
    if (process.hasEnded) return;
    this.#call.atEnd(process.onEnd(() => events.onEnd("the process is gone")));
    this.#call.onResume = () => this.#deliver();
    process.soon(() => this.#call.start());
  }

  send(message: Buffer): void {
    this.#process.soon(() => {
      this.#unread.push(message);
      this.#deliver();
    });
  }

  drained(): void {
    this.#process.soon(() => this.#call.drained());
  }

  cancel(): void {
    this.#process.soon(() => this.#call.cancel());
  }

  #deliver(): void {
    while (!this.#call.isPaused && this.#unread.first !== undefined) {
      this.#call.request(this.#unread.shift() as Buffer);
    }
  }
}
