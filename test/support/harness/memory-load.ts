/** Floods that would take a member far beyond its memory limit, and a record of what it used. */
import { existsSync, readFileSync } from "node:fs";
import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from "node:http2";
import type { Method } from "./client.ts";
import { encode } from "./proto.ts";

const SAMPLE_MS = 10;
/** The outcome of a call whose stream was refused, or whose connection was closed. */
export const CUT_OFF = "cut off";

/** Runs `load`, and returns the most anonymous memory that the process had meanwhile. */
export async function peakDuring(pid: number, load: () => Promise<void>): Promise<number> {
  let peakBytes = 0;
  const sample = (): void => {
    // A process that was killed has no such line, which makes the peak NaN.
    const status = existsSync(`/proc/${pid}`) ? readFileSync(`/proc/${pid}/status`, "utf8") : "";
    peakBytes = Math.max(peakBytes, Number(/^RssAnon:\s+(\d+)/m.exec(status)?.[1]) * 1024);
  };
  const timer = setInterval(sample, SAMPLE_MS);
  await load().finally(() => clearInterval(timer));
  sample();
  return peakBytes;
}

function open(url: string): ClientHttp2Session {
  // A member may close the connection. Its calls then end as CUT_OFF.
  return connect(url, { maxSessionMemory: 4_096 }).on("error", () => undefined);
}

type Callable<Q extends object> = Pick<Method<Q, object>, "path" | "request">;

function framed<Q extends object>(method: Callable<Q>, request: object): Buffer {
  const message = encode(method.request, request as Q);
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

function request(session: ClientHttp2Session, path: string) {
  const headers = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
  return session.request({ ...headers, te: "trailers" }).on("error", () => undefined);
}

/** Resolves to "ok", CUT_OFF, or the status code and message. */
function outcomeOf(session: ClientHttp2Session, path: string, body: Buffer): Promise<string> {
  const call = request(session, path);
  let status: IncomingHttpHeaders = {};
  for (const event of ["response", "trailers"]) call.on(event, (headers) => (status = headers));
  call.end(body).resume();
  return new Promise((resolve) =>
    call.on("close", () => {
      const { "grpc-status": code, "grpc-message": message } = status;
      if (code === undefined) resolve(CUT_OFF);
      else resolve(code === "0" ? "ok" : `${String(code)} ${decodeURIComponent(String(message))}`);
    }),
  );
}

export interface Flood {
  readonly connections: number;
  /** Calls on each connection, all sent at once. */
  readonly calls: number;
}

/** Sends the same request many times at once, and counts the calls by outcome. */
export async function flood<Q extends object>(
  url: string,
  method: Callable<Q>,
  message: object,
  { connections, calls }: Flood,
): Promise<Map<string, number>> {
  const body = framed(method, message);
  const sessions = Array.from({ length: connections }, () => open(url));
  const outcomes = await Promise.all(
    sessions.flatMap((session) =>
      Array.from({ length: calls }, () => outcomeOf(session, method.path, body)),
    ),
  );
  for (const session of sessions) session.destroy();
  const counts = new Map<string, number>();
  for (const outcome of outcomes) counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
  return counts;
}

/**
 * Opens calls whose responses are never read. Resolves when each has begun to respond or was cut
 * off, to a function that closes them.
 */
export async function stall<Q extends object>(
  url: string,
  method: Callable<Q>,
  message: object,
  { connections, calls }: Flood,
): Promise<() => void> {
  const body = framed(method, message);
  const sessions = Array.from({ length: connections }, () => open(url));
  const begun = sessions.flatMap((session) =>
    Array.from({ length: calls }, () => {
      const call = request(session, method.path).pause();
      call.end(body);
      return new Promise((resolve) => call.on("response", resolve).on("close", resolve));
    }),
  );
  await Promise.all(begun);
  return () => {
    for (const session of sessions) session.destroy();
  };
}
