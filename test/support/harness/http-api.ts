/** A client for the JSON gateway and the v2 API. */
import { request } from "node:http";
import { createInterface } from "node:readline";

/** JSON whose shape the test asserts. */
// oxlint-disable-next-line typescript/no-explicit-any
export type Json = any;

export interface JsonAnswer {
  readonly status: number;
  readonly headers: Headers;
  /** The text itself if it is not one JSON value. */
  readonly body: Json;
}

export function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}

export async function fetchJson(url: string, init: RequestInit = {}): Promise<JsonAnswer> {
  const response = await fetch(url, { signal: AbortSignal.timeout(60_000), ...init });
  const text = await response.text();
  const isJson = response.headers.get("content-type") === "application/json" && text !== "";
  return {
    status: response.status,
    headers: response.headers,
    body: isJson ? JSON.parse(text) : text,
  };
}

/** POST to the gateway. A string is sent as it is. */
export function gateway(
  url: string,
  path: string,
  body: object | string = {},
  headers: Record<string, string> = {},
): Promise<JsonAnswer> {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  return fetchJson(`${url}/v3/${path}`, { method: "POST", body: text, headers });
}

/** A request for a v2 key. PUT and POST send the parameters as a form, the others in the query. */
export function v2(
  url: string,
  method: string,
  key: string,
  parameters: Record<string, string> = {},
  headers: Record<string, string> = {},
): Promise<JsonAnswer> {
  const form = new URLSearchParams(parameters);
  const target = `${url}/v2/keys${key}`;
  if (method === "PUT" || method === "POST")
    return fetchJson(target, { method, body: form, headers });
  return fetchJson(`${target}?${form.toString()}`, { method, headers });
}

export interface JsonLines {
  readonly status: number;
  /** Undefined at the end of the response. */
  next(): Promise<Json>;
  close(): void;
}

/** A streamed response, on a connection of its own. Settles with the response's head. */
export function openLines(
  url: string,
  body?: string,
  headers: Record<string, string> = {},
): Promise<JsonLines> {
  return new Promise((resolve, reject) => {
    const method = body === undefined ? "GET" : "POST";
    const call = request(url, { method, headers, agent: false }, (response) => {
      const reader = createInterface({ input: response });
      const lines = reader[Symbol.asyncIterator]();
      resolve({
        status: response.statusCode ?? 0,
        next: async () => {
          const { done, value } = await lines.next();
          return done === true ? undefined : JSON.parse(value);
        },
        close: () => {
          reader.close();
          call.destroy();
        },
      });
    });
    call.on("error", reject).end(body);
  });
}
