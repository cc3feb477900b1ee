/** The fields that describe a request. Each is picked by name, so no value or password gets in. */
import { PermissionType } from "#auth";
import { bytesFromLatin1, type Key, latin1FromBytes } from "#base";
import type { PeerInfo } from "#io";
import { AlarmAction, type AlarmRequest, alarmName, type AuthRequest, type QuotaSpec } from "#wire";

/** Part of a line. Undefined fields are left out. */
export type Fields = Readonly<Record<string, unknown>>;

/** The longest name, address or error in a line, in characters. */
const TEXT_MAX = 256;
const PEER_URLS_MAX = 8;
const PRINTABLE_ASCII = /^[ -~]*$/;
const UNPRINTABLE = /[\p{Cc}\u2028\u2029]/u;
const PERMISSIONS = Object.keys(PermissionType);

/** `{key}` for printable UTF-8, and otherwise `{keyBase64}`. Either gives the exact bytes back. */
export function keyField(name: string, key: Key): Fields {
  // A range that ends at "\0" is open-ended, which is common enough to be kept readable.
  if (PRINTABLE_ASCII.test(key) || key === "\0") return { [name]: key };
  const bytes = bytesFromLatin1(key);
  const text = bytes.toString();
  const isText = !UNPRINTABLE.test(text) && Buffer.from(text).equals(bytes);
  return isText ? { [name]: text } : { [`${name}Base64`]: bytes.toString("base64") };
}

/** One key or range. Longer keys than `bytesMax` are cut, and marked as `truncated`. */
export function rangeFields(key: Key, rangeEnd: Key, bytesMax = Number.POSITIVE_INFINITY): Fields {
  return {
    ...keyField("key", key.slice(0, bytesMax)),
    ...(rangeEnd === "" ? undefined : keyField("rangeEnd", rangeEnd.slice(0, bytesMax))),
    truncated: Math.max(key.length, rangeEnd.length) > bytesMax || undefined,
  };
}

export function quotaFields(quota: QuotaSpec): Fields {
  return {
    ...(quota.user === "" ? keyField("prefix", quota.prefix) : { targetUser: clip(quota.user) }),
    maxBytes: quota.bytesMax || undefined,
    maxKeys: quota.keysMax || undefined,
    maxRequestsPerSecond: quota.requestsPerSecondMax || undefined,
    warnOnly: quota.isWarnOnly || undefined,
  };
}

/** Text from a client, cut to a bounded length. Undefined if it is empty. */
export function clip(text: string | undefined): string | undefined {
  if (text === undefined || text === "") return undefined;
  return text.length > TEXT_MAX ? `${text.slice(0, TEXT_MAX).toWellFormed()}...` : text;
}

export function clientFields(user: string | undefined, peer: PeerInfo): Fields {
  return { user: clip(user), certificate: clip(peer.certificateCommonName), address: peer.address };
}

/** In hex, as `ctl` shows member and lease IDs. Undefined for 0. */
export function idText(id: bigint): string | undefined {
  return id === 0n ? undefined : id.toString(16);
}

/** Leaves out the credentials that a URL may have. */
export function peerUrlsField(urls: readonly string[]): Fields {
  const shown = urls.slice(0, PEER_URLS_MAX);
  return { peerUrls: shown.map((url) => clip(url.slice(0, 4096).replace(/\/\/.*@/s, "//"))) };
}

export function alarmFields({ action, alarm, memberId }: AlarmRequest): Fields {
  const actions = { [AlarmAction.ACTIVATE]: "activate", [AlarmAction.DEACTIVATE]: "deactivate" };
  return {
    action: actions[action as keyof typeof actions] ?? "list",
    alarm: alarmName(alarm),
    targetMember: idText(memberId),
  };
}

/** Undefined for a request that changes no user, role or setting. */
export function authFields(request: AuthRequest, keyBytesMax?: number): Fields | undefined {
  const range = (it: { key: Uint8Array; rangeEnd: Uint8Array }): Fields =>
    rangeFields(latin1FromBytes(it.key), latin1FromBytes(it.rangeEnd), keyBytesMax);
  switch (request.type) {
    case "enable":
    case "disable":
      return {};
    case "userAdd":
    case "userDelete":
    case "userChangePassword":
      return { targetUser: clip(request.name) };
    case "userGrantRole":
      return { targetUser: clip(request.user), role: clip(request.role) };
    case "userRevokeRole":
      return { targetUser: clip(request.name), role: clip(request.role) };
    case "roleAdd":
      return { role: clip(request.name) };
    case "roleDelete":
      return { role: clip(request.role) };
    case "roleGrantPermission": {
      const { name, perm } = request;
      const permission = perm && { type: PERMISSIONS[perm.permType], ...range(perm) };
      return { role: clip(name), permission };
    }
    case "roleRevokePermission":
      return { role: clip(request.role), permission: range(request) };
    default:
      return undefined;
  }
}
