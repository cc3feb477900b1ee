/** Limits the gRPC server's connections by the flags and by the memory limit. */
import { GRPC_OVERHEAD_BYTES, withinBudget } from "#base";
import { GRPC_LIMITS_DEFAULT, type GrpcServer } from "#grpc";
import type { Logger, UnreadResponse } from "#io";
import type { MemberMemory } from "#member";
import type { ServerConfig } from "../config/config.ts";
import { httpBodyBytesMax } from "./http-routes.ts";

export function grpcLimitsOf(config: ServerConfig): typeof GRPC_LIMITS_DEFAULT {
  const { flags, memory } = config;
  const { http2, bufferedBytesMax } = GRPC_LIMITS_DEFAULT;
  const queuedBytesMax = withinBudget(http2.queuedBytesMax, memory?.unread);
  return {
    ...GRPC_LIMITS_DEFAULT,
    receiveMessageBytesMax: flags["max-request-bytes"] + GRPC_OVERHEAD_BYTES,
    httpBodyBytesMax: httpBodyBytesMax(config),
    bufferedBytesMax: withinBudget(bufferedBytesMax, memory?.receiving),
    http2: {
      ...http2,
      concurrentStreamsMax: Math.min(flags["max-concurrent-streams"], http2.concurrentStreamsMax),
      streamWindowBytes: withinBudget(http2.streamWindowBytes, memory?.streamWindow),
      queuedBytesMax,
      queuedBytesRefuse: (http2.queuedBytesRefuse / http2.queuedBytesMax) * queuedBytesMax,
    },
  };
}

/**
 * Arranges to close the connections that buffer the most data whenever memory is short. Returns a
 * function that gives the number of connections closed so far.
 */
export function shedWhenShort(
  grpc: Pick<GrpcServer, "shed">,
  unread: Iterable<UnreadResponse>,
  memory: MemberMemory | undefined,
  logger: Logger,
): () => number {
  let count = 0;
  if (memory === undefined) return () => count;
  memory.onShort = (wantedBytes) => {
    const closed = grpc.shed(wantedBytes, memory.budgets.connectionsKept, unread);
    const [largest] = closed;
    if (largest === undefined) return false;
    count += closed.length;
    logger.warn("memory is near the limit; closed the connections that buffered the most", {
      connections: closed.length,
      "remote-addr": largest.address,
      "buffered-bytes": largest.bytes,
    });
    return true;
  };
  return () => count;
}
