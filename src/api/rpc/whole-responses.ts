/**
 * Responses whose records are all in memory before the first is sent: those of transactions, of
 * deletes with prev_kv, and of sorted or filtered ranges. A large one is encoded in slices, as fast
 * as the client reads.
 */
import { TXN_SLICE_BYTES } from "#apply";
import { type ByteWriter, SlicedTask } from "#base";
import { Code } from "#errors";
import type { ServerStream } from "#grpc";
import { UNREAD_DROPPED } from "#io";
import { encodePair, type PairList, sizeFramedPairs } from "#wire";
import { attempt, type RpcContext } from "./context.ts";
import { RANGE_BUFFER_BYTES } from "./range-buffers.ts";
import { drive, type Read } from "./turns.ts";

const SENT = Buffer.alloc(0);

/** Encodes a message. With `later`, it leaves out the lists of key-values and adds them there. */
type Encode = (writer: ByteWriter, later?: PairList[]) => void;

/** Runs the rest of a read, which is refused if it grows while memory is short. */
export function* finished<Outcome extends object>(
  started: Outcome | SlicedTask<Outcome>,
  isGrowing = (): boolean => true,
): Read<Outcome> {
  if (!(started instanceof SlicedTask)) return started;
  try {
    for (;;) {
      yield started.wait ?? (isGrowing() ? { growthBytes: TXN_SLICE_BYTES } : undefined);
      const outcome = started.step();
      if (outcome !== undefined) return outcome;
    }
  } finally {
    started.cancel();
  }
}

/** Sends the only message of a call, which has about `bytes` bytes, and ends the call. */
export function respondWhole(
  context: RpcContext,
  call: ServerStream,
  bytes: number,
  encode: Encode,
): void {
  if (!call.canSend(bytes)) return;
  if (bytes > RANGE_BUFFER_BYTES) return drive(context, call, sendInSlices(context, call, encode));
  if (!call.hasCapacity()) {
    call.onDrain = () => attempt(context, call, () => respondWhole(context, call, bytes, encode));
    return;
  }
  const { writer } = context;
  writer.reset();
  encode(writer);
  call.respond(writer.view());
}

function* sendInSlices({ writer, unread }: RpcContext, call: ServerStream, encode: Encode): Read {
  const lists: PairList[] = [];
  writer.reset();
  encode(writer, lists);
  const outline = writer.take();
  const rest = {
    peer: call.peer,
    heldBytes: lists.reduce((sum, { kvs }) => sum + sizeFramedPairs(kvs), outline.length),
    // Not "too many requests", which says that the request had no effect.
    destroy: () => call.fail(Code.UNAVAILABLE, UNREAD_DROPPED),
  };
  unread?.add(rest);
  call.atEnd(() => unread?.delete(rest));
  call.beginMessage(rest.heldBytes);
  let from = 0;
  for (const { at, tag, kvs } of lists) {
    writer.raw(outline.subarray(from, at));
    from = at;
    for (let position = 0; position < kvs.length; position += 1) {
      if (writer.length >= RANGE_BUFFER_BYTES) {
        rest.heldBytes -= writer.length;
        yield call.sendChunk(writer.view()) ? undefined : "drain";
        writer.reset();
      }
      encodePair(writer, kvs[position] as Buffer, tag);
      kvs[position] = SENT;
    }
  }
  writer.raw(outline.subarray(from));
  call.sendChunk(writer.view());
  call.end();
}
