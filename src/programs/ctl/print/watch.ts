/** Formats watch responses in every output format. */
import type { KeyValue, ResponseHeader, WatchEvent } from "#client";
import { encodeWatchResponse, marshal } from "#wire";
import type { Printable } from "../context.ts";
import {
  headerFields,
  headerJson,
  keyValueFields,
  keyValueJson,
  keyValueLines,
  type PrintStyle,
} from "./header.ts";
import { type GoJson, goJson, omitEmpty } from "./json.ts";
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
    simple: () => Buffer.concat(events.flatMap((event) => eventLines(event, style.isHex))),
    json: () => `${goJson(watchJson(shown, style.minor))}\n`,
    fields: () =>
      headerFields(header, style.isHex, style.minor) +
      events.map((event) => eventFields(event, style)).join(""),
    protobuf: () => watchProto(shown),
  };
}

export function eventName({ type }: WatchEvent): string {
  return type === "put" ? "PUT" : "DELETE";
}

function eventLines(event: WatchEvent, isHex: boolean): Buffer[] {
  const name = Buffer.from(`${eventName(event)}\n`);
  return [name, ...pairsOf(event).map((kv) => keyValueLines(kv, isHex))];
}

function pairsOf({ kv, prevKv }: WatchEvent): KeyValue[] {
  return prevKv === undefined ? [kv] : [prevKv, kv];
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
    Events: minor >= 7 && events.length === 0 ? null : events.map(eventJson),
    CompactRevision: end?.compactRevision ?? 0,
    Canceled: end !== undefined,
    Created: false,
    CancelReason: minor < 7 ? undefined : (end?.reason ?? ""),
  };
}

function eventJson({ type, kv, prevKv }: WatchEvent): GoJson {
  return omitEmpty({
    type: type === "put" ? 0 : 1,
    kv: keyValueJson(kv),
    prev_kv: prevKv === undefined ? undefined : keyValueJson(prevKv),
  });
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
