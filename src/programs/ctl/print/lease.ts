/** Formats Lease service responses. */
import { hex16, quote } from "#base";
import type {
  HeaderResponse,
  LeaseGrantResponse,
  LeaseKeepAliveResponse,
  LeaseLeasesResponse,
  LeaseTimeToLiveResponse,
  ResponseHeader,
} from "#client";
import { encodeHeader, encodeLeaseRevokeResponse, marshal } from "#wire";
import type { Printable } from "../context.ts";
import { areFieldsHex, headerFields, headerJson, type PrintStyle } from "./header.ts";
import { type GoJson, goJson } from "./json.ts";

export function printGrant(answer: LeaseGrantResponse, style: PrintStyle): Printable {
  const { id, ttlSeconds: ttl } = answer;
  return {
    simple: () => `lease ${hex16(id)} granted with TTL(${ttl}s)\n`,
    ...wrapped(answer.header, { ID: id, TTL: ttl, Error: "" }),
    fields: () => `${fieldsOf(answer, style)}"TTL" : ${ttl}\n`,
  };
}

export function printRevoke(id: bigint, { header }: HeaderResponse, style: PrintStyle): Printable {
  return {
    simple: () => `lease ${hex16(id)} revoked\n`,
    json: () => `${goJson({ header: headerJson(header) })}\n`,
    fields: () => headerFields(header, style.isHex, style.minor),
    protobuf: () => marshal(encodeLeaseRevokeResponse, header),
  };
}

export function printKeepAlive(answer: LeaseKeepAliveResponse, style: PrintStyle): Printable {
  const { id, ttlSeconds: ttl } = answer;
  return {
    simple: () => `lease ${hex16(id)} keepalived with TTL(${ttl})\n`,
    ...wrapped(answer.header, { ID: id, TTL: ttl }),
    fields: () => `${fieldsOf(answer, style)}"TTL" : ${ttl}\n`,
  };
}

/**
 * Formats the response to `lease timetolive`. With `areKeysAsked` (--keys), the key list is printed
 * even if it is empty.
 */
export function printTimeToLive(
  answer: LeaseTimeToLiveResponse,
  areKeysAsked: boolean,
  style: PrintStyle,
): Printable {
  const { id, ttlSeconds: ttl, grantedTtlSeconds: granted, keys } = answer;
  return {
    simple: () => timeToLiveLine(answer, areKeysAsked),
    ...wrapped(answer.header, {
      id,
      ttl,
      "granted-ttl": granted,
      keys: keys.length === 0 ? null : keys,
    }),
    fields: () =>
      `${fieldsOf(answer, style)}"TTL" : ${ttl}\n"GrantedTTL" : ${granted}\n` +
      keys.map((key) => `"Key" : ${quote(key)}\n`).join(""),
  };
}

function timeToLiveLine(answer: LeaseTimeToLiveResponse, areKeysAsked: boolean): Buffer {
  const { id, ttlSeconds: ttl, grantedTtlSeconds: granted, keys } = answer;
  if (granted === 0 && ttl === -1) return Buffer.from(`lease ${hex16(id)} already expired\n`);
  const line = `lease ${hex16(id)} granted with TTL(${granted}s), remaining(${ttl}s)`;
  if (!areKeysAsked) return Buffer.from(`${line}\n`);
  const space = Buffer.from(" ");
  const joined = keys.flatMap((key, at) => (at === 0 ? [key] : [space, key]));
  return Buffer.concat([Buffer.from(`${line}, attached keys([`), ...joined, Buffer.from("])\n")]);
}

export function printLeases(answer: LeaseLeasesResponse, style: PrintStyle): Printable {
  const { header, leases } = answer;
  return {
    simple: () => `found ${leases.length} leases\n${leases.map((id) => `${hex16(id)}\n`).join("")}`,
    ...wrapped(header, { leases: leases.map((id) => ({ id })) }),
    fields: () =>
      headerFields(header, style.isHex, style.minor) +
      leases.map((id) => idField(id, style)).join(""),
  };
}

/**
 * Returns the JSON and protobuf formatters for a lease response. They match etcdctl, whose Go
 * structs embed the response header. As a result, JSON has the header's fields at the top level,
 * and the protobuf output contains only the header.
 */
function wrapped(
  header: ResponseHeader,
  fields: Readonly<Record<string, GoJson>>,
): Pick<Printable, "json" | "protobuf"> {
  return {
    json: () => `${goJson({ ...headerJson(header), ...fields })}\n`,
    protobuf: () => marshal(encodeHeader, header),
  };
}

function fieldsOf(answer: { header: ResponseHeader; id: bigint }, style: PrintStyle): string {
  return headerFields(answer.header, style.isHex, style.minor) + idField(answer.id, style);
}

function idField(id: bigint, style: PrintStyle): string {
  return `"ID" : ${areFieldsHex(style) ? hex16(id) : id}\n`;
}
