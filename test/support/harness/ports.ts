/**
 * Ports for the servers of tests and benchmarks. Each process reserves its own blocks of ports,
 * since another process could otherwise take a free port before the server listens on it.
 */
import { randomInt } from "node:crypto";
import { createServer, type Server } from "node:net";

/** Below the ephemeral range, so that no outgoing connection takes one of these ports. */
const PORT_LO = 20_000;
const BLOCK_PORTS = 100;
const BLOCKS = 120;

const free: number[] = [];

/** Returns a port that was free a moment ago, and never returns the same port twice. */
export async function freePort(): Promise<number> {
  for (;;) {
    const port = free.pop() ?? (await takeBlock());
    const probe = await listen(port);
    if (probe === undefined) continue;
    await new Promise((resolve) => probe.close(resolve));
    return port;
  }
}

/** Adds the ports of a block that no other process has, and returns one of them. */
async function takeBlock(): Promise<number> {
  const first = randomInt(BLOCKS);
  for (let count = 0; count < BLOCKS; count += 1) {
    const blockPort = PORT_LO + ((first + count) % BLOCKS) * BLOCK_PORTS;
    // Listening on a block's first port reserves the block until this process exits.
    const claim = await listen(blockPort);
    if (claim === undefined) continue;
    claim.unref();
    for (let at = BLOCK_PORTS - 1; at > 1; at -= 1) free.push(blockPort + at);
    return blockPort + 1;
  }
  throw new Error(`no ports left between ${PORT_LO} and ${PORT_LO + BLOCKS * BLOCK_PORTS}`);
}

/** Returns undefined if the port is in use. */
function listen(port: number): Promise<Server | undefined> {
  const server = createServer();
  return new Promise((resolve) => {
    server.on("error", () => resolve(undefined));
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}
