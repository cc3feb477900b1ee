/** Counts the memory of open streams, watches and waiting calls against each client's limit. */
import { TOO_MANY_OPEN } from "#errors";
import { LocalCall, type ServerStream } from "#grpc";
import type { Holding } from "#scheduler";
import type { RpcOptions } from "./options.ts";
import type { WatchedKeys } from "./watch-permissions.ts";

/** Memory per stream and per watch, measured as process growth. Excludes keys and metadata. */
const STREAM_BYTES = 4_096;
const WATCH_BYTES = 1_024;
/** Additional memory of an in-process call: a JSON gateway call, or the watch of a lock waiter. */
const LOCAL_CALL_BYTES = 4_096;

const UNLIMITED: Holding = { take: () => true, give() {}, close() {} };

/**
 * Counts a long-lived call against its client's memory limit until the call ends. `requestBytes` is
 * how much of its request the call keeps in memory. If the client is over its limit, fails the call
 * and returns undefined.
 */
export function holdOpen(
  { clientMemory }: Pick<RpcOptions, "clientMemory">,
  call: ServerStream,
  requestBytes = 0,
): Holding | undefined {
  if (clientMemory === undefined) return UNLIMITED;
  let bytes = STREAM_BYTES + requestBytes + (call instanceof LocalCall ? LOCAL_CALL_BYTES : 0);
  for (const { value } of call.metadataAll()) bytes += value.length;
  const holding = clientMemory.open(call, bytes);
  if (holding === undefined) call.fail(TOO_MANY_OPEN.code, TOO_MANY_OPEN.message);
  else call.atEnd(holding.close);
  return holding;
}

export function watchBytesOf({ key, rangeEnd }: WatchedKeys): number {
  return WATCH_BYTES + key.length + rangeEnd.length;
}
