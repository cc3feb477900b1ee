/** What open streams, watches and waiting calls count toward their client's share of memory. */
import { TOO_MANY_OPEN } from "#errors";
import { LocalCall, type ServerStream } from "#grpc";
import type { Holding } from "#scheduler";
import type { RpcOptions } from "./options.ts";
import type { WatchedKeys } from "./watch-permissions.ts";

/** Measured as the growth of the process, without keys and metadata. */
const STREAM_BYTES = 4_096;
const WATCH_BYTES = 1_024;
/** What a call of the JSON gateway takes in addition, or a lock's call of Watch. */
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
