/** The calls that users try, each with what docs/reference/permissions.md says that it needs. */
import type { Prng } from "#base";
import { decodeKeyValue, decodeRangeResponse, encodeLeaseKeepAliveRequest, marshal } from "#wire";
import { authRequest, type Request, request } from "../../../support/harness/auth.ts";
import { METHODS } from "../../../support/harness/client.ts";
import type { Keys, Need } from "../../../support/model/permissions.ts";
import type { Access } from "../../../support/model/rights-checks.ts";

/** A lease that outlasts the run. Its one key is outside every range that is deleted. */
export const LEASE = { id: 7n, key: "l" };
/** No member or lease has this ID. */
const UNKNOWN = 99n;
const RANGES: readonly Keys[] = [
  { key: "a", end: "" },
  { key: "a1", end: "" },
  { key: "b", end: "" },
  { key: "a", end: "b" },
  { key: "a1", end: "c" },
  { key: "b", end: "a" },
  { key: "a1", end: "a" },
];

export interface Call extends Pick<Access, "kind" | "needs"> {
  readonly request: Request;
  /** An error that only a permitted caller gets. It lets administration leave the run alone. */
  readonly passes?: RegExp;
  readonly revisionIn?: (response: Buffer) => number;
}

function callOf(kind: Call["kind"], sent: Request, need: Need, passes?: RegExp): Call {
  return { kind, request: sent, needs: [need], ...(passes && { passes }) };
}

function empty(path: string): Request {
  return { path: `/etcdserverpb.${path}`, bytes: Buffer.alloc(0) };
}

const renewal = marshal(encodeLeaseKeepAliveRequest, { id: LEASE.id });
const leased = (mode: "read" | "write"): Need => ({ key: LEASE.key, end: "", mode });
const asRoot = (sent: Request, passes?: RegExp): Call => callOf("current", sent, "root", passes);
const peerUrls = ["http://m1:2380"];

const OTHERS: readonly Call[] = [
  asRoot(request(METHODS.compact, { revision: 1n << 40n }), /future revision/),
  asRoot(request(METHODS.alarm, { action: 2, memberId: UNKNOWN, alarm: 1 })),
  asRoot(request(METHODS.memberUpdate, { id: UNKNOWN, peerUrls }), /member not found/),
  asRoot(request(METHODS.memberPromote, { id: UNKNOWN }), /member not found/),
  asRoot(request(METHODS.downgrade, { action: 0, version: "3.6" })),
  asRoot(authRequest({ type: "userList" })),
  asRoot(authRequest({ type: "userAdd", name: "root", password: "-" }), /already exists/),
  callOf("current", request(METHODS.alarm, {}), "user"),
  callOf("current", request(METHODS.memberList, { linearizable: true }), "user"),
  callOf("current", request(METHODS.leaseTimeToLive, { id: LEASE.id, keys: true }), leased("read")),
  callOf("lease", request(METHODS.leaseGrant, LEASE), "user", /already exists/),
  callOf("lease", request(METHODS.leaseRevoke, { id: UNKNOWN }), "user", /lease not found/),
  callOf("lease", { ...empty("Lease/LeaseKeepAlive"), bytes: renewal }, leased("write")),
  callOf("local", empty("Lease/LeaseLeases"), leased("read")),
  callOf("local", empty("Maintenance/Status"), "user"),
  callOf("local", empty("Maintenance/HashKV"), "root"),
];

export function nextKeys(prng: Prng): Keys {
  return prng.pick(RANGES);
}

export function nextCall(prng: Prng): Call {
  if (prng.chance(0.5)) return prng.pick(OTHERS);
  const [keys, other] = [nextKeys(prng), { key: nextKeys(prng).key, end: "" }];
  const range = { key: Buffer.from(keys.key), rangeEnd: Buffer.from(keys.end) };
  const put = { key: Buffer.from(other.key) };
  const read: Need = { ...keys, mode: "read" };
  const write: Need = { ...other, mode: "write" };
  const nested = { compare: [range], failure: [{ txn: { success: [{ put }] } }] };
  return prng.pick<Call>([
    callOf("current", request(METHODS.put, put), write),
    callOf("current", request(METHODS.deleteRange, range), { ...keys, mode: "write" }),
    callOf("current", request(METHODS.range, range), read),
    callOf("current", request(METHODS.txn, { compare: [range] }), read),
    { kind: "current", request: request(METHODS.txn, nested), needs: [read, write] },
    {
      ...callOf("local", request(METHODS.range, { ...range, serializable: true }), read),
      revisionIn: (response) => newestOf(decodeRangeResponse(response).kvs),
    },
  ]);
}

export function newestOf(pairs: readonly Parameters<typeof decodeKeyValue>[0][]): number {
  return Math.max(0, ...pairs.map((kv) => decodeKeyValue(kv).modRevision));
}
