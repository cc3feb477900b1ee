/** Reads the entries of a WAL and describes them for `dump --wal`, without showing secrets. */
import { FEATURE_OF_KIND } from "#apply";
import { bytesFromLatin1 as bytesOf, unlessMalformed } from "#base";
import { formatId, requestOf } from "#datadir";
import { idText } from "#feature";
import { hostDisk } from "#host";
import { etcdEntries, type EtcdLog, readEtcdLog, TermRuns } from "#wal";
import {
  type Compare,
  CompareResult,
  CompareTarget,
  ConfChangeType,
  decodeConfChange,
  type Entry,
  EntryType,
  type RaftOperation,
  type RequestOp,
} from "#wire";
import type { OutputFields } from "./output.ts";

type Described = OutputFields & { readonly operation: string };

/**
 * Calls `take` for each entry after the WAL's last gap, except entries that a later leader
 * replaced.
 */
export async function readEntries(
  directory: string,
  take: (entry: Entry, isCommitted: boolean) => void,
): Promise<EtcdLog> {
  let terms = new TermRuns(0, 0);
  let last = 0;
  const log = await readEtcdLog(hostDisk, directory, ({ index, term }) => {
    if (index > terms.baseIndex && index <= last + 1) terms.append(index, term);
    else terms = new TermRuns(index, term);
    last = index;
    return false;
  });
  let next = log.firstIndex;
  for await (const batch of etcdEntries(hostDisk, directory, next, log.lastIndex)) {
    for (const entry of batch) {
      if (entry.index < next || entry.term !== terms.term(entry.index)) continue;
      next = entry.index + 1;
      take(entry, entry.index <= log.hardState.commit);
    }
  }
  return log;
}

/**
 * Describes an entry for display. Only fields that are explicitly listed, here or by the audit log,
 * are included, so passwords and tokens are never shown.
 */
export function describeEntry(entry: Entry): Described {
  if (entry.type !== EntryType.NORMAL) {
    const isSimple = entry.type === EntryType.CONF_CHANGE;
    const change = isSimple ? unlessMalformed(() => decodeConfChange(entry.data)) : undefined;
    const action = change && nameOf(ConfChangeType, change.type);
    return { operation: "confChange", action, member: change && formatId(change.nodeId) };
  }
  const request = requestOf(entry);
  if (request === undefined) return { operation: entry.data.length === 0 ? "empty" : "unknown" };
  return { ...describe(request.operation), user: request.header.username || undefined };
}

function describe(op: RaftOperation | RequestOp): Described {
  const operation = op.kind;
  switch (op.kind) {
    case "put": {
      const { key, value, lease, ignoreValue, ignoreLease } = op.put;
      const kept = {
        ignore_value: ignoreValue || undefined,
        ignore_lease: ignoreLease || undefined,
      };
      return { operation, key: bytesOf(key), value, lease: idText(lease), ...kept };
    }
    case "range":
      return { operation, ...rangeOf(op.range) };
    case "deleteRange":
      return { operation, ...rangeOf(op.deleteRange) };
    case "txn": {
      const { compare, success, failure } = op.txn;
      const branches = { success: success.map(describe), failure: failure.map(describe) };
      return { operation, compare: compare.map(describeCompare), ...branches };
    }
    case "compaction":
      return { operation, revision: op.compaction.revision };
    case "none":
      return { operation };
    default:
      return { operation, audit: FEATURE_OF_KIND.get(op.kind)?.entries.audit(op, undefined, {}) };
  }
}

function describeCompare(compare: Compare): OutputFields {
  const operand = compare.operand?.value;
  return {
    ...rangeOf(compare),
    target: nameOf(CompareTarget, compare.target),
    result: nameOf(CompareResult, compare.result),
    operand: typeof operand === "bigint" ? (idText(operand) ?? "0") : operand,
  };
}

function rangeOf({ key, rangeEnd }: Pick<Compare, "key" | "rangeEnd">): OutputFields {
  return { key: bytesOf(key), range_end: rangeEnd === "" ? undefined : bytesOf(rangeEnd) };
}

function nameOf(names: Readonly<Record<string, number>>, number: number): string | number {
  return Object.keys(names).find((name) => names[name] === number) ?? number;
}
