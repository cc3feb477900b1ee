/** Sends a MsgSnap and its snapshot data to another member over simulated links. */
import { TransferChecksum } from "#base";
import type { SnapshotArrival, SnapshotSource } from "#peer-api";
import { decodeRaftMessage, encodeRaftMessage, marshal, type Message } from "#wire";
import type { Endpoint, NetworkFabric } from "./network-fabric.ts";
import { callerOf, reach, settledIn } from "./simulated-request.ts";

/** Connections tried before the sender is told that it failed. */
const ATTEMPTS_MAX = 4;
const RETRY_MS = 50;
/** The chunk size. A connection can break after any chunk. */
const CHUNK_BYTES = 8 * 1024;

export function sendSimulatedSnapshot(
  network: NetworkFabric,
  from: Endpoint,
  message: Message,
  source: SnapshotSource,
): void {
  const host = network.hostOf(from.peers.get(message.to) ?? []);
  const number = network.nextNumber();
  const arrived = (): void => network.tell("delivered", from.host, host, { number, message });
  const inFlight = { bytes: marshal(encodeRaftMessage, message), to: message.to, source, arrived };
  network.tell("sent", from.host, host, { number, message });
  void send(network, from, inFlight).then((isFailure) => {
    if (isFailure) network.tell("lost", from.host, host, { number, message });
    from.process.enter(() => {
      source.close();
      if (from.isListening) from.handler.snapshotSent(message.to, isFailure);
    });
  });
}

interface InFlight {
  readonly to: bigint;
  readonly bytes: Buffer;
  readonly source: SnapshotSource;
  /** The receiver has it whole, even if the sender does not live to see the response. */
  readonly arrived: () => void;
}

/** Resolves to true if the transfer failed. */
async function send(network: NetworkFabric, from: Endpoint, inFlight: InFlight): Promise<boolean> {
  for (let attempt = 1; attempt <= ATTEMPTS_MAX && from.isListening; attempt += 1) {
    const outcome = await attemptOnce(network, from, inFlight).catch(() => "broken");
    if (outcome !== "broken") return outcome === "refused";
    await from.process.sleep(RETRY_MS);
  }
  return true;
}

/** One transfer attempt. A broken connection rejects or returns "broken". */
async function attemptOnce(
  network: NetworkFabric,
  from: Endpoint,
  inFlight: InFlight,
): Promise<"taken" | "refused" | "broken"> {
  const target = await reach(network, from, from.peers.get(inFlight.to) ?? []);
  const message = decodeRaftMessage(Buffer.from(inFlight.bytes));
  const { index, term } = message.snapshot?.metadata ?? { index: 0, term: 0 };
  return network.exchange(from, target, async () => {
    const sender = from.handler.id;
    const asked = await settledIn(target, (peer) => peer.snapshotOffset(sender, index, term));
    if (asked instanceof Error) return "broken";
    const transfer = new Transfer(
      network,
      { from, target, message, offset: asked.value },
      inFlight,
    );
    const outcome = await settledIn(target, async (peer) => {
      if (peer.clusterId !== from.handler.clusterId) throw new Error("another cluster's");
      if (!peer.admits(callerOf(from))) throw new Error("incarnation mismatch");
      await peer.receiveSnapshot(transfer);
      inFlight.arrived();
    });
    if (transfer.isBroken) return "broken";
    return outcome instanceof Error ? "refused" : "taken";
  });
}

interface Route {
  readonly from: Endpoint;
  readonly target: Endpoint;
  readonly message: Message;
  readonly offset: number;
}

/** The part of a snapshot that is sent over one connection, as the receiver sees it. */
class Transfer implements SnapshotArrival {
  readonly message: Message;
  readonly offset: number;
  readonly chunks: AsyncIterable<Buffer>;
  isBroken = false;
  readonly #network: NetworkFabric;
  readonly #route: Route;
  readonly #source: SnapshotSource;
  #checksum: Buffer | undefined;

  constructor(network: NetworkFabric, route: Route, inFlight: InFlight) {
    this.#network = network;
    this.#route = route;
    this.#source = inFlight.source;
    this.message = route.message;
    this.offset = route.offset;
    this.chunks = { [Symbol.asyncIterator]: () => this.#readChunks() };
  }

  checksum(): Buffer | undefined {
    return this.#checksum;
  }

  async *#readChunks(): AsyncGenerator<Buffer> {
    const checksum = new TransferChecksum(this.#network.digests);
    let at = 0;
    for await (const chunk of this.#prefix()) {
      checksum.update(chunk);
      at += chunk.length;
    }
    const reading = this.#source.read(at)[Symbol.asyncIterator]();
    for (;;) {
      const next = await this.#overWire(at, () => reading.next());
      if (next.done === true) break;
      for (let lo = 0; lo < next.value.length; lo += CHUNK_BYTES) {
        const part = Buffer.from(next.value.subarray(lo, lo + CHUNK_BYTES));
        await this.#overWire(at, () => Promise.resolve());
        checksum.update(part);
        at += part.length;
        yield part;
      }
    }
    this.#checksum = checksum.end();
  }

  /** The bytes that the receiver already has, needed because the checksum covers the whole file. */
  async *#prefix(): AsyncGenerator<Buffer> {
    let left = this.offset;
    if (left === 0) return;
    for await (const chunk of this.#source.read(0)) {
      yield chunk.subarray(0, left);
      left -= Math.min(left, chunk.length);
      if (left === 0) return;
    }
  }

  /** Runs `run` at the sender and waits for the link's delay. Throws if the connection breaks. */
  async #overWire<T>(at: number, run: () => Promise<T>): Promise<T> {
    const network = this.#network;
    const { from, target } = this.#route;
    const link = network.link(from.host, target.host);
    try {
      if (network.breaksSnapshot(link, at)) throw new Error(`the connection broke at byte ${at}`);
      return await network.exchange(from, target, async () => {
        const made = await inProcess(from, run);
        // Chunks follow each other without waiting, so the distance counts only when connecting.
        await network.sleep(network.delayMs(link) - link.distanceMs);
        await inProcess(target, () => Promise.resolve());
        return made;
      });
    } catch (error) {
      this.isBroken = true;
      throw error;
    }
  }
}

/** Runs `run` in the endpoint's process: delayed while it is paused, and never if it has ended. */
function inProcess<T>(endpoint: Endpoint, run: () => Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    endpoint.process.enter(() => void run().then(resolve, reject));
  });
}
