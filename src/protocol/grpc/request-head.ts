/**
 * The parsed headers of a gRPC request. The result is cached on the decoded HTTP/2 header block, so
 * that repeated requests with identical headers are parsed only once.
 */
import { Code } from "#errors";
import type { HeaderBlock } from "#http2";
import { type MessageFault, noDecompressor } from "./message-reader.ts";
import type { MethodStats } from "./method-stats.ts";
import { parseTimeout } from "./status.ts";
import type { Method } from "./types.ts";

export interface MethodEntry {
  readonly method: Method;
  readonly stats: MethodStats;
}

/** The methods of a server, with their counters. */
export interface MethodRegistry {
  readonly entries: ReadonlyMap<string, MethodEntry>;
  readonly services: ReadonlySet<string>;
  readonly acceptsGzip: boolean;
}

export class RequestHead {
  readonly path: string;
  /** Whether this is a gRPC request rather than a plain HTTP request. */
  readonly isGrpc: boolean;
  readonly entry: MethodEntry | undefined;
  /** Why the call is rejected. Set whenever `isGrpc` is true and `entry` is undefined. */
  readonly refusal: MessageFault | undefined;
  /** The timeout that the client set for the call; Infinity if it set none. */
  readonly timeoutMs: number;
  /** The value of the request's grpc-encoding header, or "" if it has none. */
  readonly encoding: string;

  constructor(block: HeaderBlock, registry: MethodRegistry) {
    let contentType = "";
    let timeout: string | undefined;
    let encoding = "";
    for (const { name, value } of block.fields) {
      if (name === "content-type") contentType = value;
      else if (name === "grpc-timeout") timeout = value;
      else if (name === "grpc-encoding") encoding = value;
    }
    const path = block.path ?? "";
    this.path = path;
    this.isGrpc = isGrpcType(contentType) && block.method === "POST";
    this.encoding = encoding;
    this.timeoutMs = timeout === undefined ? Number.POSITIVE_INFINITY : parseTimeout(timeout);
    const entry = this.isGrpc ? registry.entries.get(path) : undefined;
    this.refusal = this.isGrpc ? this.#refusal(entry, registry, timeout) : undefined;
    this.entry = this.refusal === undefined ? entry : undefined;
  }

  #refusal(
    entry: MethodEntry | undefined,
    registry: MethodRegistry,
    timeout: string | undefined,
  ): MessageFault | undefined {
    if (Number.isNaN(this.timeoutMs)) {
      const message = `malformed grpc-timeout: ${JSON.stringify(timeout)}`;
      return { code: Code.INTERNAL, message };
    }
    if (entry === undefined) return unknownMethod(this.path, registry);
    if (this.encoding === "gzip" && registry.acceptsGzip) return undefined;
    if (this.encoding !== "" && this.encoding !== "identity") return noDecompressor(this.encoding);
    return undefined;
  }
}

/** Whether the content type is "application/grpc", optionally with a "+codec" or parameters. */
function isGrpcType(contentType: string): boolean {
  if (!contentType.startsWith("application/grpc")) return false;
  const next = contentType[16];
  return next === undefined || next === "+" || next === ";";
}

/** The error for a path that matches no method, worded as in grpc-go. */
function unknownMethod(path: string, registry: MethodRegistry): MessageFault {
  const slash = path.lastIndexOf("/");
  let message: string;
  if (slash <= 0) {
    message = `malformed method name: ${JSON.stringify(path)}`;
  } else {
    const service = path.slice(1, slash);
    const method = path.slice(slash + 1);
    message = registry.services.has(service)
      ? `unknown method ${method} for service ${service}`
      : `unknown service ${service}`;
  }
  return { code: Code.UNIMPLEMENTED, message };
}
