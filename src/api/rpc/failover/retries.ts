/** Infers from a call's metadata whether its client would retry the call after a refusal. */
import type { ServerCall } from "#grpc";
import { InternalCall } from "../caller-client.ts";
import { originOf } from "./protocol.ts";
import type { Retries } from "./route.ts";

/**
 * The largest request that gRPC is assumed to retry. By default, its retry buffer holds 256 KiB per
 * call.
 */
const RETRIED_BYTES_MAX = 250 * 1024;

/**
 * The two ways to refuse a call in HTTP/2: reset its stream with REFUSED_STREAM, or send a GOAWAY
 * whose last stream ID is below the call's stream ID.
 */
export type StreamRefusal = "reset" | "goaway";

/** The first major and minor version of each gRPC library that retries transparently by default. */
const TRANSPARENT_RETRIES: readonly (readonly [RegExp, number, number, StreamRefusal])[] = [
  [/\bgrpc-go\/(\d+)\.(\d+)/, 1, 26, "reset"],
  [/\bgrpc-java-\w+\/(\d+)\.(\d+)/, 1, 40, "reset"],
  [/\bgrpc-node-js\/(\d+)\.(\d+)/, 1, 8, "reset"],
  // The gRPC core for Python, C++, Ruby and PHP. It retries after GOAWAY, but not after a reset.
  [/\bgrpc-c\/(\d+)\.(\d+)/, 23, 0, "goaway"],
];

/**
 * Returns the kind of refusal that makes the client's gRPC library retry the call, if there is one.
 * The library retries only once.
 */
export function retriedRefusalOf(call: ServerCall, request: Buffer): StreamRefusal | undefined {
  if (call.refuse === undefined || request.length > RETRIED_BYTES_MAX) return undefined;
  const agent = call.metadata("user-agent") ?? "";
  return TRANSPARENT_RETRIES.find(([pattern, majorMin, minorMin]) => {
    const [, major = 0, minor = 0] = pattern.exec(agent)?.map(Number) ?? [];
    return major > majorMin || (major === majorMin && minor >= minorMin);
  })?.[3];
}

/** The reads that etcd's Go client repeats after any `Unavailable`. A transaction is never one. */
const REPEATED_READ =
  /\/(Range|Watch|Lease(TimeToLive|Leases|KeepAlive)|MemberList|(User|Role)(Get|List))$/;

/** For a client that `retriesNoConnection`: whether it also retries the call after many resets. */
export function retriesAnyRefusal(call: ServerCall): boolean {
  return REPEATED_READ.test(call.path);
}

export function retriesOf(call: ServerCall, request: Buffer): Retries {
  if (retriesNoConnection(call)) return "often";
  return retriedRefusalOf(call, request) === "reset" ? "once after a reset" : "perhaps";
}

/**
 * Whether the client retries the call after `NoConnection`, even if it is a write. Forwarding
 * members do. So do etcd's Go client and the Holdfast client, unless their retries are turned off.
 * Only those two send `client-api-version`.
 */
export function retriesNoConnection(call: ServerCall): boolean {
  if (call instanceof InternalCall && !call.isRepeatable) return false;
  if (originOf(call) !== undefined) return true;
  // etcd's Go client does not retry these two methods.
  if (call.path.endsWith("/RangeStream") || call.path.endsWith("/Observe")) return false;
  return call.metadata("client-api-version") !== undefined;
}
