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
import type { Output } from "../output.ts";
import { areFieldsHex, headerFields, headerJson, type PrintStyle } from "./header.ts";
import { type GoJson, goJson, jsonLine, jsonList } from "./json.ts";

const SPACE = Buffer.from(" ");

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
    simple: () => (out) => timeToLiveLine(out, answer, areKeysAsked),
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

function timeToLiveLine(out: Output, answer: LeaseTimeToLiveResponse, areKeysAsked: boolean): void {
  const { id, ttlSeconds: ttl, grantedTtlSeconds: granted, keys } = answer;
  if (granted === 0 && ttl === -1) return out.text(`lease ${hex16(id)} already expired\n`);
  out.text(`lease ${hex16(id)} granted with TTL(${granted}s), remaining(${ttl}s)`);
  if (!areKeysAsked) return out.text("\n");
  out.text(", attached keys([");
  keys.forEach((key, at) => {
    if (at > 0) out.bytes(SPACE);
    out.bytes(key);
  });
  out.text("])\n");
}

export function printLeases(answer: LeaseLeasesResponse, style: PrintStyle): Printable {
  const { header, leases } = answer;
  return {
    simple: () => (out) => {
      out.text(`found ${leases.length} leases\n`);
      for (const id of leases) out.text(`${hex16(id)}\n`);
    },
    ...wrapped(header, { leases: jsonList(leases, (id) => `{"id":${id}}`) }),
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
    json: () => jsonLine({ ...headerJson(header), ...fields }),
    protobuf: () => marshal(encodeHeader, header),
  };
}

function fieldsOf(answer: { header: ResponseHeader; id: bigint }, style: PrintStyle): string {
  return headerFields(answer.header, style.isHex, style.minor) + idField(answer.id, style);
}

function idField(id: bigint, style: PrintStyle): string {
  return `"ID" : ${areFieldsHex(style) ? hex16(id) : id}\n`;
}
