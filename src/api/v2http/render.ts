/** The JSON of the v2 API's nodes, events and errors. */
import type { Key } from "#base";
import type { HttpResponse } from "#io";
import type { V2Code, V2Event, V2Failure, V2Node } from "#v2store";

/** A listing is rendered in chunks of about this many characters: a few milliseconds each. */
export const CHUNK_LENGTH = 256 * 1024;

const ERRORS: Readonly<Record<V2Code, readonly [status: number, message: string]>> = {
  100: [404, "Key not found"],
  101: [412, "Compare failed"],
  102: [403, "Not a file"],
  104: [400, "Not a directory"],
  105: [412, "Key already exists"],
  107: [400, "Root is read only"],
  108: [403, "Directory not empty"],
  110: [401, "The request requires user authentication"],
  201: [400, "PrevValue is Required in POST form"],
  202: [400, "The given TTL in POST form is not a number"],
  203: [400, "The given index in POST form is not a number"],
  209: [400, "Invalid field"],
  210: [400, "Invalid POST form"],
  211: [400, "Value provided on refresh"],
  212: [400, "A TTL must be provided on refresh"],
  300: [500, "Raft Internal Error"],
  401: [400, "The event in requested index is outdated and cleared"],
};

export function failureResponse(
  { code, cause, index }: V2Failure,
  clusterId: string,
): HttpResponse {
  const [status, message] = ERRORS[code];
  const causeField = cause === "" ? "" : `"cause":${stringJson(cause)},`;
  return {
    status,
    headers: {
      "Content-Type": "application/json",
      "X-Etcd-Cluster-Id": clusterId,
      "X-Etcd-Index": String(index),
    },
    body: `{"errorCode":${code},"message":"${message}",${causeField}"index":${index}}\n`,
  };
}

/** Renders an event as JSON. Remaining TTLs are computed from `nowMs`, the wall time. */
export function eventJson(event: V2Event, nowMs: number): string {
  const { action, node, prevNode, index } = event;
  const previous = prevNode === undefined ? "" : `,"prevNode":${nodeJson(prevNode, nowMs)}`;
  if (node !== undefined)
    return `{"action":"${action}","node":${nodeJson(node, nowMs)}${previous}}\n`;
  const dir = prevNode?.value === undefined ? '"dir":true,' : "";
  const indexes = `"modifiedIndex":${index},"createdIndex":${prevNode?.createdIndex}`;
  const key = stringJson(event.key);
  return `{"action":"${action}","node":{"key":${key},${dir}${indexes}}${previous}}\n`;
}

/**
 * Renders a directory listing as JSON in chunks. The last chunk is returned instead of yielded.
 * `nodes` must be in depth-first order.
 */
export function* listingJson(nodes: readonly V2Node[], nowMs: number): Generator<string, string> {
  let text = '{"action":"get","node":';
  const open: V2Node[] = [];
  for (let position = 0; position < nodes.length; position += 1) {
    const node = nodes[position] as V2Node;
    const nextDepth = nodes[position + 1]?.depth ?? -1;
    text += head(node, nowMs);
    if (nextDepth > node.depth) {
      text += ',"nodes":[';
      open.push(node);
      continue;
    }
    text += tail(node);
    while ((open.at(-1)?.depth ?? -2) >= nextDepth) text += `]${tail(open.pop() as V2Node)}`;
    if (nextDepth < 0) break;
    text += ",";
    if (text.length < CHUNK_LENGTH) continue;
    yield text;
    text = "";
  }
  return `${text}}\n`;
}

function nodeJson(node: V2Node, nowMs: number): string {
  return head(node, nowMs) + tail(node);
}

function head({ key, value, expiresAtMs, depth }: V2Node, nowMs: number): string {
  if (depth === 0) return '{"dir":true';
  const content = value === undefined ? '"dir":true' : `"value":${stringJson(value)}`;
  const text = `{"key":${stringJson(key)},${content}`;
  if (expiresAtMs === 0) return text;
  const ttlSeconds = Math.ceil((expiresAtMs - nowMs) / 1000);
  const ttl = ttlSeconds === 0 ? "" : `,"ttl":${ttlSeconds}`;
  return `${text},"expiration":"${new Date(expiresAtMs).toISOString()}"${ttl}`;
}

function tail({ modifiedIndex, createdIndex, depth }: V2Node): string {
  return depth === 0 ? "}" : `,"modifiedIndex":${modifiedIndex},"createdIndex":${createdIndex}}`;
}

const NEEDS_ENCODING = /[^ !#-[\]-~]/;

/** Renders bytes as a JSON string. Invalid UTF-8 becomes U+FFFD, as in etcd. */
function stringJson(bytes: Key): string {
  if (!NEEDS_ENCODING.test(bytes)) return `"${bytes}"`;
  const isAscii = !/[\x80-\xff]/.test(bytes);
  return JSON.stringify(isAscii ? bytes : Buffer.from(bytes, "latin1").toString());
}

export function jsonResponse(status: number, body: unknown): HttpResponse {
  return {
    status,
    headers: { "Content-Type": "application/json" },
    body: `${JSON.stringify(body)}\n`,
  };
}

export function textResponse(status: number, body: string): HttpResponse {
  return { status, headers: { "Content-Type": "text/plain; charset=utf-8" }, body };
}

export function methodNotAllowed(allowed: readonly string[]): HttpResponse {
  const response = textResponse(405, "Method Not Allowed\n");
  return { ...response, headers: { ...response.headers, Allow: allowed.join(",") } };
}
