/** Request and response between two members over simulated links. */
import { EtcdError } from "#errors";
import type { PeerCaller, PeerHandler } from "#peer-api";
import type { Endpoint, NetworkFabric } from "./network-fabric.ts";

/** Rejects as documented in `PeerNetwork`. The result is a copy. */
export async function askPeer<T>(
  network: NetworkFabric,
  from: Endpoint,
  id: bigint,
  request: (handler: PeerHandler) => T | Promise<T>,
): Promise<T> {
  const urls = from.peers.get(id);
  if (urls === undefined) throw new Error(`member ${id.toString(16)} is not known here`);
  const answered = roundTrip(network, from, urls, request);
  answered.catch(() => undefined);
  let timer: { cancel(): void } | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = network.time.after(network.forwardTimeoutMs, () =>
      reject(new Error(`no answer from ${urls.join(",")} in time`)),
    );
  });
  try {
    return await Promise.race([answered, late]);
  } finally {
    timer?.cancel();
  }
}

async function roundTrip<T>(
  network: NetworkFabric,
  from: Endpoint,
  urls: readonly string[],
  request: (handler: PeerHandler) => T | Promise<T>,
): Promise<T> {
  const target = await reach(network, from, urls);
  return network.exchange(from, target, async () => {
    const answer = await settledIn(target, (handler) => {
      if (!handler.admits(callerOf(from))) throw new Error("incarnation mismatch");
      return request(handler);
    });
    await network.sleep(network.delayMs(network.link(target.host, from.host)));
    if (answer instanceof Error) throw answer;
    return structuredClone(answer.value);
  });
}

/** The sender's identity, as a real peer request carries it in its headers. */
export function callerOf({ handler, urls }: Endpoint): PeerCaller {
  return {
    id: handler.id,
    peerUrls: urls,
    incarnation: handler.incarnation,
    origin: handler.origin,
    ...(handler.lineage !== undefined && { lineage: handler.lineage }),
  };
}

/** Connects to `urls` and returns the endpoint there. Rejects if it cannot be reached. */
export async function reach(
  network: NetworkFabric,
  from: Endpoint,
  urls: readonly string[],
): Promise<Endpoint> {
  const host = network.listener(urls)?.host ?? "nowhere";
  await network.sleep(network.delayMs(network.link(from.host, host)));
  const target = network.listener(urls);
  if (target === undefined) throw new Error(`connection refused: ${urls.join(",")}`);
  if (network.isCut(from.host, target.host)) {
    await network.sleep(network.forwardTimeoutMs);
    throw new Error(`no route to ${urls.join(",")}`);
  }
  return target;
}

/** Runs `request` in the target's process, and resolves with its result or its error. */
export function settledIn<T>(
  target: Endpoint,
  request: (handler: PeerHandler) => T | Promise<T>,
): Promise<{ value: T } | Error> {
  return new Promise((resolve) => {
    target.process.enter(() => {
      const asked = async (): Promise<T> => request(target.handler);
      asked().then(
        (value) => resolve({ value }),
        (error: unknown) => resolve(error instanceof EtcdError ? error : new Error(String(error))),
      );
    });
  });
}
