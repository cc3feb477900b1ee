/**
 * etcdserverpb.Request: the log entry of the v2 API. etcd before 3.6 also uses it, with or without
 * --enable-v2, for a member's name and client URLs and for the cluster version.
 *
 * Holdfast appends the header of an InternalRaftRequest (field 100), which etcd ignores. It names
 * the user, and tells our entries from those that an etcd member wrote.
 */
import { type ByteReader, type ByteWriter, type Key, MalformedError } from "#base";
import type { V2Request } from "./messages.ts";
import type { RaftOperation } from "./operations.ts";

const VERSION_PATH = "/0/version";
const ATTRIBUTES_PATH = /^\/0\/members\/([0-9a-f]{1,16})\/attributes$/;
/** etcd keeps the clients' keys below this directory. */
const KEYS_PREFIX = "/1";
const METHODS: ReadonlySet<string> = new Set(["PUT", "POST", "DELETE", "SYNC", "QGET"]);
const NANOS_PER_MS = 1_000_000n;
const HEADER_TAG = 100 * 8 + 2;

export function emptyV2Request(method: V2Request["method"]): V2Request {
  return {
    method,
    key: "/",
    value: "",
    dir: false,
    prevValue: "",
    prevIndex: 0n,
    prevExist: undefined,
    expiresAtMs: 0,
    recursive: false,
    refresh: false,
    timeMs: 0,
  };
}

/**
 * Writes all fields of a v2 request after the ID. Like etcd, it writes default values too. Field 5
 * must be present, because readers recognize a v2 request by that field's wire type: field 5 is a
 * scalar here, but a nested message in an InternalRaftRequest.
 */
export function encodeV2Request(writer: ByteWriter, request: V2Request): void {
  const text = (field: number, value: Key): void => {
    writer.uint(field * 8 + 2);
    writer.latin1(value);
  };
  const integer = (field: number, value: bigint | boolean): void => {
    writer.uint(field * 8);
    writer.big(BigInt(value));
  };
  const path = KEYS_PREFIX + (request.key === "/" ? "" : request.key);
  text(2, request.method);
  text(3, request.method === "SYNC" ? "" : path);
  text(4, request.value);
  integer(5, request.dir);
  text(6, request.prevValue);
  integer(7, request.prevIndex);
  if (request.prevExist !== undefined) integer(8, request.prevExist);
  integer(9, BigInt(request.expiresAtMs) * NANOS_PER_MS);
  integer(12, request.recursive);
  integer(15, BigInt(request.timeMs) * NANOS_PER_MS);
  if (request.refresh) integer(17, true);
}

/** Whether the entry starts with an optional ID and one of the v2 methods. Never throws. */
export function isV2Request(bytes: Buffer, lo: number, hi: number): boolean {
  let at = lo;
  if (bytes[at] === 8) {
    do at += 1;
    while (at < hi && (bytes[at] as number) >= 0x80);
    at += 1;
  }
  if (bytes[at] !== 18) return false;
  const end = at + 2 + (bytes[at + 1] ?? 0);
  return end <= hi && METHODS.has(bytes.latin1Slice(at + 2, end));
}

/**
 * Decodes a log entry for which `isV2Request` is true. `readHeader` is called to read the request
 * header that Holdfast appends (field 100). Throws MalformedError.
 */
export function readV2Request(reader: ByteReader, readHeader: () => void): RaftOperation {
  const request = emptyV2Request("SYNC");
  let method = "";
  let path = "";
  let hasHeader = false;
  while (reader.pos < reader.end) {
    const tag = reader.tag();
    if (tag === 18) method = reader.latin1();
    else if (tag === 26) path = reader.latin1();
    else if (tag === HEADER_TAG) {
      const outer = reader.enter();
      readHeader();
      reader.leave(outer);
      hasHeader = true;
    } else readField(reader, tag, request);
  }
  if (!hasHeader) return fromEtcd(method, path, request.value);
  if (method === "SYNC") return { kind: "v2", request };
  const isKey = path === KEYS_PREFIX || path.startsWith(`${KEYS_PREFIX}/`);
  if (!isKey || (method !== "PUT" && method !== "POST" && method !== "DELETE")) {
    throw new MalformedError("v2 request with an unknown method or path", 0);
  }
  return {
    kind: "v2",
    request: { ...request, method, key: path.slice(KEYS_PREFIX.length) || "/" },
  };
}

function readField(reader: ByteReader, tag: number, request: V2Request): void {
  if (tag === 4 * 8 + 2) request.value = reader.latin1();
  else if (tag === 5 * 8) request.dir = reader.bool();
  else if (tag === 6 * 8 + 2) request.prevValue = reader.latin1();
  else if (tag === 7 * 8) request.prevIndex = reader.bigUint();
  else if (tag === 8 * 8) request.prevExist = reader.bool();
  else if (tag === 9 * 8) request.expiresAtMs = Number(reader.bigInt() / NANOS_PER_MS);
  else if (tag === 12 * 8) request.recursive = reader.bool();
  else if (tag === 15 * 8) request.timeMs = Number(reader.bigInt() / NANOS_PER_MS);
  else if (tag === 17 * 8) request.refresh = reader.bool();
  else reader.skip(tag);
}

function fromEtcd(method: string, path: string, bytes: Key): RaftOperation {
  const isWrite = method !== "SYNC" && method !== "QGET";
  const id = ATTRIBUTES_PATH.exec(path)?.[1];
  if (method !== "PUT" || (id === undefined && path !== VERSION_PATH)) {
    return { kind: "v2FromEtcd", isWrite };
  }
  const value = Buffer.from(bytes, "latin1").toString();
  if (id === undefined) return { kind: "clusterVersionSet", version: value };
  const { name, clientURLs } = parsed(value);
  const clientUrls = Array.isArray(clientURLs) ? clientURLs.map(String) : [];
  const attributes = { name: typeof name === "string" ? name : "", clientUrls };
  return { kind: "memberAttributesSet", memberId: BigInt(`0x${id}`), attributes };
}

function parsed(value: string): Record<string, unknown> {
  try {
    return (JSON.parse(value) ?? {}) as Record<string, unknown>;
  } catch {
    throw new MalformedError("member attributes are not valid JSON", 0);
  }
}
