/** Implements the subnet agent's UDP and DNS interfaces with real sockets and lookups. */
import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { isIPv6 } from "node:net";
import { type Logger, sleep, type Timers } from "#io";
import type { Datagrams, Resolver } from "../agent/ports.ts";

/** traceroute's first port, on which nothing listens by convention. */
const CLOSED_PORT = 33_434;
const ATTEMPTS = 3;
const ATTEMPT_MS = 500;

function socketFor(address: string): UdpSocket {
  return createSocket(isIPv6(address) ? "udp6" : "udp4");
}

export function systemDatagrams(log: Logger, timers: Timers): Datagrams {
  const note = (error: Error | null): void => {
    if (error !== null) log.debug("cannot send a probe", { error });
  };
  return {
    async bind(address, port, receive) {
      const socket = socketFor(address);
      try {
        await once(socket.bind(port, address), "listening");
      } catch (error) {
        socket.close();
        throw error;
      }
      socket
        .on("error", note)
        .on("message", (data, from) => receive(data, from.address, from.port));
      return {
        send: (data, to, toPort) => socket.send(data, toPort, to, note),
        close: () => void socket.close(),
      };
    },
    // Sends UDP to a closed port. A live host replies with ICMP "port unreachable", which arrives
    // as ECONNREFUSED. Unlike ping, this needs no raw socket.
    async isHostUp(address) {
      const socket = socketFor(address);
      let isUp = false;
      const hear = (error: NodeJS.ErrnoException | null): void => {
        if (error?.code === "ECONNREFUSED") isUp = true;
        else note(error);
      };
      socket.on("error", hear);
      try {
        socket.connect(CLOSED_PORT, address);
        await once(socket, "connect");
        for (let count = 0; count < ATTEMPTS && !isUp; count += 1) {
          socket.send("holdfast", hear);
          await sleep(timers, ATTEMPT_MS);
        }
      } catch (error) {
        log.debug(`there is no route to ${address}`, { error });
      }
      socket.close();
      return isUp;
    },
  };
}

/** A DNS resolver for the hosts of the store's endpoints. Unix socket endpoints are skipped. */
export function systemResolver(endpoints: readonly string[]): Resolver {
  const storeHosts = endpoints.flatMap((endpoint) => {
    if (/^unixs?:/.test(endpoint)) return [];
    const url = URL.parse(endpoint.includes("://") ? endpoint : `http://${endpoint}`);
    return url?.hostname ? [url.hostname.replace(/^\[|\]$/g, "")] : [];
  });
  return {
    storeHosts,
    lookUp: async (name) => (await lookup(name, { all: true })).map(({ address }) => address),
  };
}
