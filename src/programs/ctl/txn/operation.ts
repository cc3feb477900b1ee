/**
 * Parses the operations of the `txn` command: get, put and del. They take the same flags as the
 * commands of those names.
 */
import { bytesFromLatin1 } from "#base";
import { op, type KeySpan, type Op } from "#client";
import { DEL_FLAGS, delRequest } from "../commands/del.ts";
import { GET_FLAGS, getRequest } from "../commands/get.ts";
import { PUT_FLAGS, putRequest, valueOfTxnPut } from "../commands/put.ts";
import { FlagError, Flags, type FlagSpec, parseFlags } from "#cli";
import { argify, invalid, shown } from "./words.ts";

/**
 * Parses one operation from `line`, a byte string. Throws CliError with etcdctl's messages. If a
 * flag is invalid, `explain` is first called with the reason.
 */
export function parseOperation(line: string, explain: (why: string) => void): Op {
  const [name = "", ...words] = argify(line);
  if (words.length === 0) throw invalid(`invalid txn compare request: ${shown(line)}`);
  const build = OPERATIONS[name];
  if (build === undefined) throw invalid(`invalid txn request: ${shown(line)}`);
  const flags = new Flags(build.flags);
  try {
    const { args } = parseFlags(words, flags);
    const operation = build.make(args, flags);
    if (args.length <= 2) return operation;
    throw invalid(
      `invalid txn request: ${shown(line)} (too many words; quote a key or value that has spaces)`,
    );
  } catch (error) {
    if (!(error instanceof FlagError)) throw error;
    explain(error.message);
    throw invalid(`invalid txn request: ${shown(line)}`);
  }
}

interface Operation {
  readonly flags: readonly FlagSpec[];
  make(args: readonly string[], flags: Flags): Op;
}

const OPERATIONS: Readonly<Record<string, Operation>> = {
  get: {
    flags: GET_FLAGS,
    make: (args, flags) => {
      const { key, request } = getRequest(args, flags);
      return op.get(bytesFromLatin1(key), { ...request, ...spanBytes(request) });
    },
  },
  put: {
    flags: PUT_FLAGS,
    make: (args, flags) => {
      const request = putRequest(args, flags);
      return op.put(
        bytesFromLatin1(args[0] as string),
        bytesFromLatin1(valueOfTxnPut(args, request)),
        request,
      );
    },
  },
  del: {
    flags: DEL_FLAGS,
    make: (args, flags) => {
      const { key, request } = delRequest(args, flags);
      return op.delete(bytesFromLatin1(key), { ...request, ...spanBytes(request) });
    },
  },
};

function spanBytes({ rangeEnd }: KeySpan): KeySpan {
  return typeof rangeEnd === "string" ? { rangeEnd: bytesFromLatin1(rangeEnd) } : {};
}
