/** A TCP proxy on loopback that loses or delays traffic when a test tells it to. */
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

interface Pair {
  readonly client: Socket;
  readonly server: Socket;
  /** Bytes from the client that were held back. */
  readonly held: Buffer[];
  /** What does not pass. It stays so for the rest of the connection. */
  stops: "requests" | "responses" | undefined;
}

export class LossyProxy {
  /** While set, new connections are closed at once. */
  isRefusing = false;
  readonly #pairs: Pair[] = [];
  readonly #listener = createServer({ noDelay: true });

  static async start(port: number): Promise<LossyProxy> {
    const proxy = new LossyProxy();
    proxy.#listener.on("connection", (client) => proxy.#accept(client, port));
    await once(proxy.#listener.listen(0, "127.0.0.1"), "listening");
    return proxy;
  }

  get address(): string {
    return `127.0.0.1:${(this.#listener.address() as AddressInfo).port}`;
  }

  #accept(client: Socket, port: number): void {
    if (this.isRefusing) return void client.destroy();
    const server = connect({ port, host: "127.0.0.1", noDelay: true });
    const pair: Pair = { client, server, held: [], stops: undefined };
    this.#pairs.push(pair);
    client.on("data", (bytes) =>
      pair.stops === "requests" ? pair.held.push(bytes) : server.write(bytes),
    );
    server.on("data", (bytes) => pair.stops === undefined && client.write(bytes));
    const end = (): void => {
      client.destroy();
      if (pair.held.length === 0) server.destroy();
    };
    for (const socket of [client, server]) socket.on("error", end).on("close", end);
  }

  /** From now on, the open connections drop their responses, or hold back their requests. */
  stop(what: "requests" | "responses"): void {
    for (const pair of this.#pairs) pair.stops ??= what;
  }

  /** Whether a request with this text is being held back. */
  holds(text: string): boolean {
    return this.#pairs.some(({ held }) => Buffer.concat(held).includes(text));
  }

  /** Breaks the clients' connections. Requests that were held back can still be delivered. */
  cut(): void {
    for (const { client } of this.#pairs) client.destroy();
  }

  /** Sends the requests that were held back, and resolves when the server has sent something. */
  async deliverLate(): Promise<void> {
    for (const { server, held } of this.#pairs.filter((pair) => pair.held.length > 0)) {
      server.write(Buffer.concat(held.splice(0)));
      await once(server, "data");
    }
  }

  close(): void {
    this.cut();
    for (const { server } of this.#pairs) server.destroy();
    this.#listener.close();
  }
}
