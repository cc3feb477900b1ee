/** What a client does with a call that is refused, as far as its metadata tells. */
import type { ServerCall } from "#grpc";
import { InternalCall } from "../caller-client.ts";
import { originOf } from "./protocol.ts";

/** gRPC keeps 256 KiB of a call for a retry, unless it is configured otherwise. */
const RETRIED_BYTES_MAX = 250 * 1024;
/** The first versions, as major and minor, in which transparent retries are on by default. */
const TRANSPARENT_RETRIES: readonly (readonly [RegExp, number, number])[] = [
  [/\bgrpc-go\/(\d+)\.(\d+)/, 1, 14],
  [/\bgrpc-java-\w+\/(\d+)\.(\d+)/, 1, 40],
  [/\bgrpc-c\/(\d+)\.(\d+)/, 23, 0],
  [/\bgrpc-node-js\/(\d+)\.(\d+)/, 1, 8],
];

/** gRPC itself repeats the call after REFUSED_STREAM, but only once. */
export function retriesRefusedStream(call: ServerCall, request: Buffer): boolean {
  if (call.refuse === undefined || request.length > RETRIED_BYTES_MAX) return false;
  const agent = call.metadata("user-agent") ?? "";
  return TRANSPARENT_RETRIES.some(([pattern, majorMin, minorMin]) => {
    const [, major = 0, minor = 0] = pattern.exec(agent)?.map(Number) ?? [];
    return major > majorMin || (major === majorMin && minor >= minorMin);
  });
}

/**
 * The client repeats even a write after `NoConnection`. A forwarding member does. So do etcd's Go
 * client and Holdfast's, which alone send this field, unless their retries are turned off.
 */
export function retriesNoConnection(call: ServerCall): boolean {
  if (call instanceof InternalCall && !call.isRepeatable) return false;
  if (originOf(call) !== undefined) return true;
  // etcd's Go client repeats neither of these.
  if (call.path.endsWith("/RangeStream") || call.path.endsWith("/Observe")) return false;
  return call.metadata("client-api-version") !== undefined;
}
