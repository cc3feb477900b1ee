/** Describes a gRPC request from its bytes. Anyone can send one, so the result is small. */
import { type Key, MalformedError } from "#base";
import {
  AuthenticateRequestSchema,
  type AuthRequestType,
  decodeAlarmRequest,
  decodeAuthRequest,
  decodeCompactionRequest,
  decodeDeleteRangeRequest,
  decodeLeaseRevokeRequest,
  decodeMessage,
  decodePutRequest,
  decodeRangeRequest,
  decodeTxnRequest,
  DowngradeRequestSchema,
  MemberAddRequestSchema,
  MemberPromoteRequestSchema,
  MemberRemoveRequestSchema,
  MemberUpdateRequestSchema,
  MoveLeaderRequestSchema,
  PrioritySetRequestSchema,
  type RequestOp,
} from "#wire";
import {
  alarmFields,
  authFields,
  clip,
  type Fields,
  idText,
  peerUrlsField,
  rangeFields,
} from "./fields.ts";

const KEYS_MAX = 4;
const KEY_BYTES_MAX = 256;
const DOWNGRADE_ACTIONS = ["validate", "enable", "cancel"];

type Describe = (bytes: Buffer) => Fields | undefined;

/** Methods that are recorded when their call ends, whatever the result. */
const ADMINISTRATION: Readonly<Record<string, Describe>> = {
  Authenticate: (bytes) => ({ user: decodeMessage(AuthenticateRequestSchema, bytes).name }),
  Snapshot: () => undefined,
  Defragment: () => undefined,
  MemberAdd: (bytes) => {
    const { peerURLs, isLearner } = decodeMessage(MemberAddRequestSchema, bytes);
    return { ...peerUrlsField(peerURLs), isLearner };
  },
  MemberUpdate: (bytes) => {
    const { ID, peerURLs } = decodeMessage(MemberUpdateRequestSchema, bytes);
    return { ...target(ID), ...peerUrlsField(peerURLs) };
  },
  MemberRemove: (bytes) => target(decodeMessage(MemberRemoveRequestSchema, bytes).ID),
  MemberPromote: (bytes) => target(decodeMessage(MemberPromoteRequestSchema, bytes).ID),
  MoveLeader: (bytes) => target(decodeMessage(MoveLeaderRequestSchema, bytes).targetID),
  PrioritySet: (bytes) => {
    const { ID, priority, reset } = decodeMessage(PrioritySetRequestSchema, bytes);
    return { ...target(ID), ...(reset ? { reset } : { priority }) };
  },
  LeaderRelease: () => undefined,
  Downgrade: (bytes) => {
    const { action, version } = decodeMessage(DowngradeRequestSchema, bytes);
    return { action: DOWNGRADE_ACTIONS[action], version: clip(version) };
  },
  FleetCommand: (bytes) => ({ command: clip(bytes.toString("utf8", 0, 1024)) }),
};

const AUTH_CHANGES: readonly AuthRequestType[] = [
  "userAdd",
  "userDelete",
  "userChangePassword",
  "userGrantRole",
  "userRevokeRole",
  "roleAdd",
  "roleDelete",
  "roleGrantPermission",
  "roleRevokePermission",
];

/** Other methods are recorded here only if they are denied. Those not listed get no details. */
const DENIED: Readonly<Record<string, Describe>> = {
  Range: (bytes) => keysOf([{ kind: "range", range: decodeRangeRequest(bytes) }]),
  RangeStream: (bytes) => keysOf([{ kind: "range", range: decodeRangeRequest(bytes) }]),
  Put: (bytes) => keysOf([{ kind: "put", put: decodePutRequest(bytes) }]),
  DeleteRange: (bytes) =>
    keysOf([{ kind: "deleteRange", deleteRange: decodeDeleteRangeRequest(bytes) }]),
  Txn: (bytes) => keysOf([{ kind: "txn", txn: decodeTxnRequest(bytes) }]),
  Compact: (bytes) => ({ compactRevision: decodeCompactionRequest(bytes).revision }),
  LeaseRevoke: (bytes) => ({ lease: idText(decodeLeaseRevokeRequest(bytes).id) }),
  Alarm: (bytes) => alarmFields(decodeAlarmRequest(bytes)),
  ...Object.fromEntries(
    AUTH_CHANGES.map((type): [string, Describe] => [
      type.replace(/^./, (first) => first.toUpperCase()),
      (bytes) => authFields(decodeAuthRequest(type, bytes), KEY_BYTES_MAX),
    ]),
  ),
};

export function operationOf(path: string): string {
  return path === "/holdfast.Fleet/Command"
    ? "FleetCommand"
    : path.slice(path.lastIndexOf("/") + 1);
}

export function isAdministration(operation: string): boolean {
  return operation in ADMINISTRATION;
}

export function callFields(operation: string, request: Buffer): Fields | undefined {
  try {
    return (ADMINISTRATION[operation] ?? DENIED[operation])?.(request);
  } catch (error) {
    // A call can be denied before its request is decoded.
    if (error instanceof MalformedError) return { malformed: true };
    throw error;
  }
}

export function deniedKey(op: string, key: Key, rangeEnd = ""): Fields {
  return { op, ...rangeFields(key, rangeEnd, KEY_BYTES_MAX) };
}

function target(id: bigint): Fields {
  return { targetMember: idText(id) };
}

function keysOf(operations: readonly RequestOp[]): Fields {
  const named = [...namedKeys(operations)];
  const keys = named.slice(0, KEYS_MAX).map((args) => deniedKey(...args));
  return { keys, keysOmitted: named.length - keys.length || undefined };
}

function* namedKeys(operations: readonly RequestOp[]): Generator<Parameters<typeof deniedKey>> {
  for (const it of operations) {
    if (it.kind === "put") yield ["put", it.put.key];
    else if (it.kind === "range") yield ["get", it.range.key, it.range.rangeEnd];
    else if (it.kind === "deleteRange")
      yield ["delete", it.deleteRange.key, it.deleteRange.rangeEnd];
    else if (it.kind === "txn") {
      yield* namedKeys([...it.txn.success, ...it.txn.failure]);
      for (const { key, rangeEnd } of it.txn.compare) yield ["compare", key, rangeEnd];
    }
  }
}
