/** Charges open streams, watches and waiting calls to their client's share of memory. */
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
 * Counts a call that stays open, and the `requestBytes` that it keeps, until it ends. Fails the
 * call and returns undefined if its client has used up its share.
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
