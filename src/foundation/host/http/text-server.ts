/** A small HTTP server for the probes and metrics of programs other than the member. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { refusalOfPage } from "#io";
import { joinHeaders } from "./http-body.ts";

export interface TextServerOptions {
  readonly address: { readonly host: string | undefined; readonly port: number };
  readonly contentType: string;
  /** Connections beyond this number are dropped. */
  readonly connectionsMax: number;
  /** Returns the response for a request. `path` excludes the query string. */
  readonly answer: (path: string) => readonly [status: number, body: string];
  /** Called for server errors that occur after listening has started. */
  readonly onError: (error: Error) => void;
}

/** Starts the server, and resolves once it is listening. */
export async function serveText(
  options: TextServerOptions,
): Promise<Disposable & { port: number }> {
  const server = createServer((request, response) => {
    const { method = "GET", url = "" } = request;
    const headers = joinHeaders(request.headers);
    const refusal = refusalOfPage({ method, headers, peer: { isTls: false } });
    const [status, body] =
      refusal === undefined ? options.answer(url.split("?")[0] ?? "") : [403, refusal];
    response.writeHead(status, { "content-type": options.contentType }).end(body);
  });
  server.maxConnections = options.connectionsMax;
  await once(server.listen(options.address.port, options.address.host), "listening");
  server.on("error", options.onError);
  const { port } = server.address() as AddressInfo;
  return { port, [Symbol.dispose]: () => server.close().closeAllConnections() };
}
