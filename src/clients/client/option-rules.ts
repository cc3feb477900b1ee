/** The rules for options that several calls share. The other rules are beside their types. */
import {
  oneOf,
  optionsReader,
  type Reader,
  readBytes,
  readCount,
  readFlag,
  readId,
  readMs,
  readSignal,
  readText,
  refuseTogether,
  type Rules,
} from "./arguments.ts";
import type {
  CallOptions,
  DeleteRequest,
  GetRequest,
  KeySpan,
  PutRequest,
  WaitOptions,
  WriteOptions,
} from "./types.ts";

/** A time that has run out is valid, since callers compute it from a deadline. */
export const readTimeout: Reader<number> = (given, name) => Math.max(0, readMs(given, name));

export const WAIT: Rules<WaitOptions> = { signal: readSignal, timeoutMs: readTimeout };

export const CALL: Rules<CallOptions> = {
  ...WAIT,
  endpoint: readText,
  preferNearest: readFlag,
  requireLeader: readFlag,
  failFast: readFlag,
};

export const WRITE: Rules<WriteOptions> = { ...CALL, isRepeatable: readFlag };

export const readWaitOptions = optionsReader<WaitOptions>(WAIT);
export const readCallOptions = optionsReader<CallOptions>(CALL);
export const readWriteOptions = optionsReader<WriteOptions>(WRITE);

export const SPAN: Rules<KeySpan> = { rangeEnd: readBytes, prefix: readFlag, fromKey: readFlag };

export function checkSpan(span: KeySpan): void {
  refuseTogether(span, "rangeEnd", "prefix", "fromKey");
}

export const GET: Rules<GetRequest> = {
  ...SPAN,
  limit: readCount,
  revision: readCount,
  serializable: readFlag,
  sortOrder: oneOf("none", "ascend", "descend"),
  sortTarget: oneOf("key", "version", "create", "mod", "value"),
  keysOnly: readFlag,
  countOnly: readFlag,
  minModRevision: readCount,
  maxModRevision: readCount,
  minCreateRevision: readCount,
  maxCreateRevision: readCount,
};

export const PUT: Rules<PutRequest> = {
  lease: readId,
  prevKv: readFlag,
  ignoreValue: readFlag,
  ignoreLease: readFlag,
};

export const DELETE: Rules<DeleteRequest> = { ...SPAN, prevKv: readFlag };
