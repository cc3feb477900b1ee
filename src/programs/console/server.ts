/** The console's HTTP server. */
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { isLoopback } from "#base";
import { assetAt } from "./assets.ts";
import { dispatch } from "./calls.ts";
import { checkHost, checkOrigin, SECURITY_HEADERS } from "./origin.ts";
import { RequestFields, RequestRefused, refusalOf } from "./request.ts";
import { type SessionOptions, Sessions } from "./sessions.ts";

const BODY_BYTES_MAX = 8 * 1024 * 1024;
const LOGIN_BYTES_MAX = 8 * 1024;
const API = "/api/";

export interface ConsoleOptions extends SessionOptions {
  readonly host: string;
  /** 0 picks a free port. */
  readonly port: number;
  readonly allowsWrites: boolean;
  /** Host names under which the console is served, besides localhost and IP addresses. */
  readonly allowedHosts?: readonly string[];
  readonly tls?: { readonly cert: Buffer; readonly key: Buffer } | undefined;
}

export interface RunningConsole {
  readonly url: string;
  close(): Promise<void>;
}

/** Whether other machines can reach the console, directly or through a proxy. */
export function isExposed(host: string, allowedHosts: readonly string[] = []): boolean {
  return !isLoopback(host) || allowedHosts.length > 0;
}

export async function startConsole(options: ConsoleOptions): Promise<RunningConsole> {
  const { host, port, tls, auth, allowedHosts } = options;
  if (auth.mode === "none" && isExposed(host, allowedHosts)) {
    throw new Error(
      "--auth none needs a loopback address and no --allowed-hosts; " +
        "use --auth token or --auth cluster",
    );
  }
  const server = tls === undefined ? createServer() : createTlsServer(tls);
  const sessions = new Sessions(options, await options.connect());
  server.on("request", (request: IncomingMessage, response: ServerResponse) => {
    void respond(request, response, sessions, options);
  });
  try {
    await once(server.listen(port, host), "listening");
  } catch (error) {
    sessions.close();
    throw error;
  }
  const name = host.includes(":") ? `[${host}]` : host;
  return {
    url: `${tls ? "https" : "http"}://${name}:${(server.address() as AddressInfo).port}`,
    close: async () => {
      const closed = once(server.close(), "close");
      server.closeAllConnections();
      sessions.close();
      await closed;
    },
  };
}

async function respond(
  request: IncomingMessage,
  response: ServerResponse,
  sessions: Sessions,
  options: ConsoleOptions,
): Promise<void> {
  const [path = ""] = (request.url ?? "").split("?");
  const isCall = path.startsWith(API);
  const send = (status: number, type: string, body: string | Buffer): void => {
    response.writeHead(status, { ...SECURITY_HEADERS, "content-type": type }).end(body);
  };
  try {
    checkHost(request.headers, [options.host.toLowerCase(), ...(options.allowedHosts ?? [])]);
    if (request.method === "POST" || "origin" in request.headers) checkOrigin(request.headers);
    const methods = isCall ? ["POST"] : ["GET", "HEAD"];
    if (!methods.includes(request.method ?? ""))
      throw new RequestRefused("invalid", `Use ${methods[0]}.`);
    if (!isCall) {
      const { type, body } = await assetAt(path);
      return send(200, type, body);
    }
    const gone = new AbortController();
    response.on("close", () => gone.abort());
    const result = await call(path.slice(API.length), request, gone.signal, sessions, options);
    send(200, "application/json", JSON.stringify(result));
  } catch (error) {
    const { status, kind, message } = refusalOf(error);
    if (isCall) send(status, "application/json", JSON.stringify({ kind, message }));
    else send(status, "text/plain; charset=utf-8", `${message}\n`);
  }
}

async function call(
  name: string,
  request: IncomingMessage,
  signal: AbortSignal,
  sessions: Sessions,
  { auth, allowsWrites }: ConsoleOptions,
): Promise<object> {
  if (name === "login") {
    const fields = await readFields(request, LOGIN_BYTES_MAX);
    return { session: await sessions.login(fields.text("name"), fields.text("secret")) };
  }
  // The session ID is not in a cookie, because browsers send cookies to every port of a host.
  const session = request.headers.authorization?.replace(/^Bearer /, "") ?? "";
  const connection = sessions.connection(session);
  const fields = await readFields(request, BODY_BYTES_MAX);
  return dispatch(name, { ...connection, fields, signal, sessions, session, auth, allowsWrites });
}

async function readFields(request: IncomingMessage, bytesMax: number): Promise<RequestFields> {
  if (!(Number(request.headers["content-length"]) <= bytesMax)) {
    throw new RequestRefused(
      "invalid",
      `A request needs a Content-Length of at most ${bytesMax} bytes.`,
    );
  }
  return new RequestFields(Buffer.concat(await request.toArray()).toString());
}
