/** Formats watch responses in every output format. */
import type { ResponseHeader, WatchEvent } from "#client";
import { encodeWatchResponse, marshal } from "#wire";
import type { Printable } from "../context.ts";
import type { Output } from "../output.ts";
import {
  headerFields,
  headerJson,
  keyValueFields,
  keyValueJson,
  type PrintStyle,
  writeKeyValue,
} from "./header.ts";
import { type GoJson, jsonLine, jsonList } from "./json.ts";
import { keyValueProto } from "./kv-proto.ts";

/** One unit of output: events, a progress notification, or the end of the watch. */
export interface Shown {
  readonly header: ResponseHeader;
  readonly events: readonly WatchEvent[];
  /** Set when the watch was ended by the server. */
  readonly end?: { readonly compactRevision: number; readonly reason: string };
}

export function printWatch(shown: Shown, style: PrintStyle): Printable {
  const { header, events } = shown;
  return {
    simple: () => (out) => events.forEach((event) => eventLines(out, event, style.isHex)),
    json: () => jsonLine(watchJson(shown, style.minor)),
    fields: () => (out) => {
      out.text(headerFields(header, style.isHex, style.minor));
      for (const event of events) out.text(eventFields(event, style));
    },
    protobuf: () => watchProto(shown),
  };
}

const NAMES = { put: Buffer.from("PUT"), delete: Buffer.from("DELETE") };

export function eventName({ type }: WatchEvent): string {
  return type.toUpperCase();
}

function eventLines(out: Output, event: WatchEvent, isHex: boolean): void {
  out.line(NAMES[event.type], false);
  if (event.prevKv !== undefined) writeKeyValue(out, event.prevKv, isHex);
  writeKeyValue(out, event.kv, isHex);
}

function eventFields(event: WatchEvent, style: PrintStyle): string {
  const { kv, prevKv } = event;
  const before = prevKv === undefined ? "" : keyValueFields("Prev", prevKv, style);
  return `"Type" : ${eventName(event)}\n${before}${keyValueFields("", kv, style)}`;
}

function watchJson({ header, events, end }: Shown, minor: number): GoJson {
  return {
    Header: headerJson(header),
    // Since 3.7, etcdctl prints an empty event list as null.
    Events: minor >= 7 && events.length === 0 ? null : jsonList(events, eventJson),
    CompactRevision: end?.compactRevision ?? 0,
    Canceled: end !== undefined,
    Created: false,
    CancelReason: minor < 7 ? undefined : (end?.reason ?? ""),
  };
}

function eventJson({ type, kv, prevKv }: WatchEvent): string {
  const before = prevKv === undefined ? "" : `,"prev_kv":${keyValueJson(prevKv)}`;
  return `{${type === "put" ? "" : '"type":1,'}"kv":${keyValueJson(kv)}${before}}`;
}

function watchProto({ header, events, end }: Shown): Buffer {
  return marshal(encodeWatchResponse, {
    header,
    watchId: 0,
    created: false,
    canceled: end !== undefined,
    compactRevision: end?.compactRevision ?? 0,
    cancelReason: "",
    fragment: false,
    events: events.map(({ type, kv, prevKv }) => ({
      type,
      kv: keyValueProto(kv),
      prevKv: prevKv === undefined ? undefined : keyValueProto(prevKv),
    })),
  });
}
