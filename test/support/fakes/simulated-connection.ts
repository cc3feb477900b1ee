/**
 * A TCP connection between two simulated members. A cut link delays its bytes. They are lost if
 * their sender ends meanwhile, or if the connection is reset.
 */
import type { Connection, ConnectionEvents, PeerInfo } from "#io";
import type { Endpoint, NetworkFabric } from "./network-fabric.ts";
import { askPeer, callerOf } from "./simulated-request.ts";

const RETRANSMIT_MS = 200;
/** After this many retransmissions in a row, the sender gives the connection up. */
const RETRANSMISSIONS_MAX = 100;

class SimulatedConnection implements Connection {
  readonly peer: PeerInfo;
  readonly bufferedBytes = 0;
  events: ConnectionEvents = { onData() {}, onDrain() {}, onClose() {} };
  other!: SimulatedConnection;
  readonly #network: NetworkFabric;
  readonly #own: Endpoint;
  /** Sent and not yet delivered. No bytes stand for the end of the connection. */
  readonly #inFlight: { readonly bytes: Buffer | undefined; readonly dueMs: number }[] = [];
  readonly #forget: () => void;
  #isClosed = false;

  constructor(network: NetworkFabric, own: Endpoint, remote: Endpoint) {
    this.#network = network;
    this.#own = own;
    this.peer = { address: remote.host, isTls: false };
    this.#forget = own.process.onEnd(() => this.end());
  }

  write(bytes: Uint8Array): boolean {
    if (!this.#isClosed) this.#send(Buffer.from(bytes));
    return true;
  }

  pause(): void {}

  resume(): void {}

  end(): void {
    if (this.#isClosed) return;
    this.#send(undefined);
    this.#close();
  }

  destroy(): void {
    this.end();
  }

  #close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#forget();
    this.#own.process.soon(() => this.events.onClose());
  }

  #send(bytes: Buffer | undefined): void {
    const network = this.#network;
    const delayMs = network.delayMs(network.link(this.#own.host, this.peer.address));
    const count = this.#inFlight.push({ bytes, dueMs: network.time.monotonicMs() + delayMs });
    if (count === 1) network.time.after(delayMs, () => this.#deliver(0));
  }

  #deliver(retransmissions: number): void {
    const { time, resets } = this.#network;
    if (this.#network.isCut(this.#own.host, this.peer.address)) {
      if (retransmissions === RETRANSMISSIONS_MAX) return this.#close();
      return void time.after(RETRANSMIT_MS, () => this.#deliver(retransmissions + 1));
    }
    const isAbandoned = retransmissions > 0 && this.#own.process.hasEnded;
    if (isAbandoned || resets.get(this.peer.address)?.() === true) {
      this.#inFlight.length = 0;
      this.#close();
    }
    const bytes = this.#inFlight.shift()?.bytes;
    const [next] = this.#inFlight;
    if (next) time.after(Math.max(0, next.dueMs - time.monotonicMs()), () => this.#deliver(0));
    this.other.#own.process.enter(() => this.other.#receive(bytes));
  }

  #receive(bytes: Buffer | undefined): void {
    if (bytes === undefined) this.#close();
    else if (!this.#isClosed) this.events.onData(bytes);
  }
}

/** `PeerNetwork.connectForCalls`, with the checks of the peer router. */
export async function connectForCalls(
  network: NetworkFabric,
  from: Endpoint,
  id: bigint,
  accept: (connection: Connection) => void,
): Promise<boolean> {
  await askPeer(network, from, id, () => undefined);
  await new Promise<void>((resolve) => from.process.enter(resolve));
  const target = network.listener(from.peers.get(id) ?? []);
  const isPeer = target?.handler.clusterId === from.handler.clusterId && target.handler.id === id;
  if (!isPeer || !from.isListening || !target.peers.has(from.handler.id)) {
    throw new Error("the sender is not a member");
  }
  const near = new SimulatedConnection(network, from, target);
  const far = new SimulatedConnection(network, target, from);
  [near.other, far.other] = [far, near];
  target.process.enter(() => target.handler.acceptCalls(callerOf(from), far));
  accept(near);
  return true;
}
