export { afterCallback } from "./after-callback.ts";
export { alignedBuffer } from "./aligned-buffer.ts";
export {
  allowsColors,
  CLEAR_SCREEN,
  CLEAR_TO_LINE_END,
  eraseLines,
} from "./ansi.ts";
export { ByteReader } from "./byte-reader.ts";
export { ATTACHED_BYTES_MIN, Attachments } from "./attachments.ts";
export { ByteWriter, sizeOfBig, sizeOfBytes, sizeOfInt, sizeOfUint } from "./byte-writer.ts";
export { MalformedError, unlessMalformed } from "./malformed.ts";
export { assert, AssertionError } from "./assert.ts";
export { closing } from "./closing.ts";
export { compareBytes, compareShort } from "./compare-short.ts";
export { copyShort } from "./copy-short.ts";
export { BackgroundSync } from "./background-sync.ts";
export { crc32c } from "./crc32c.ts";
export { Deque } from "./deque.ts";
export { freeBuffer } from "./free-buffer.ts";
export { mapStrings, printable, printableLines } from "./printable.ts";
export { ctlLine, shellLine, shellWord } from "./shell-word.ts";
export { quote, runeLength } from "./go-quote.ts";
export { Heap, type HeapOrder } from "./heap.ts";
export { humanBytes } from "./human-bytes.ts";
export { bytesText, formatDuration, plural, secondsText, timeText } from "./measure-text.ts";
export { IdTable } from "./id-table.ts";
export { IntervalTree, OPEN_END } from "./interval-tree.ts";
export { exactNumberText, parseExactJson, parseJson, parseJsonObject, stringsOf } from "./json.ts";
export {
  bytesFromLatin1,
  compareKeys,
  endOfPrefix,
  latin1FromBytes,
  latin1FromText,
  type Key,
} from "./latin1.ts";
export * from "./limits.ts";
export { Counter, exponentialBounds, Histogram } from "./metrics.ts";
export { NumberList } from "./number-list.ts";
export { parseSize } from "./parse-size.ts";
export { mistypedPath, parentOf, unexpandedPath } from "./path.ts";
export { isLoopback, isTlsUrl, peerAddressOf, sharesUrl } from "./url.ts";
export { Prng } from "./prng.ts";
export { type Sliced, SlicedTask, type Wait, waitFor, WorkBudget } from "./slices.ts";
export { readUint32, writeUint32 } from "./uint32.ts";
export {
  fromHalves,
  hex16,
  readUint64Be,
  readUint64Le,
  writeUint64Be,
  writeUint64Le,
} from "./uint64.ts";
export { xxh32 } from "./xxh32.ts";
export { TransferChecksum } from "./transfer-checksum.ts";
export { codeOf, errorText, ignoring, toError, unlessCode } from "./error-text.ts";
export { scaledTimeoutMs, storePassMsMax } from "./scaled-timeout.ts";
export { LogBudget } from "./log-budget.ts";
export { userPem } from "./user-pem.ts";
export { NAME_LENGTH_MAX, prefixLength } from "./key-prefix.ts";
export { mergeSort } from "./merge-sort.ts";
