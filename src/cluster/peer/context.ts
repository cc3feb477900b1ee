/** State shared across the peer transport: options with their defaults, and common headers. */
import { PEER_FEATURES } from "#apply";
import { assert } from "#base";
import { formatId } from "#datadir";
import type { HttpHeaders } from "#io";
import type { PeerHandler } from "#peer-api";
import {
  DIAL_TIMEOUT_MS,
  REQUEST_TIMEOUT_BASE_MS,
  READ_TIMEOUT_MS,
  WRITE_TIMEOUT_MS,
} from "./limits.ts";
import type { PeerOptions } from "./types.ts";
import { COMPRESSED_RECORDS, HEADER, MIN_CLUSTER_VERSION, STORE_FORMAT } from "./versions.ts";

export interface Context extends PeerOptions {
  readonly handler: PeerHandler;
  listen(handler: PeerHandler): void;
  readonly processId: string;
  readonly readTimeoutMs: number;
  readonly writeTimeoutMs: number;
  readonly dialTimeoutMs: number;
  readonly forwardTimeoutMs: number;
}

/** The facts about this member that it sends in its headers. */
export type Identity = Pick<
  Context,
  | "serverVersion"
  | "holdfastVersion"
  | "zone"
  | "isReplica"
  | "peerUrls"
  | "processId"
  | "compressesValues"
> & { readonly handler: Pick<PeerHandler, "id" | "clusterId"> & Partial<PeerHandler> };

export function makeContext(options: PeerOptions): Context {
  let listener: PeerHandler | undefined;
  return {
    ...options,
    get handler() {
      assert(listener !== undefined, "the peer network is used only after `listen`");
      return listener;
    },
    listen: (handler) => void (listener = handler),
    logger: options.logger.child("peer"),
    processId: options.entropy.bytes(8).toString("hex"),
    readTimeoutMs: options.readTimeoutMs ?? READ_TIMEOUT_MS,
    writeTimeoutMs: options.writeTimeoutMs ?? WRITE_TIMEOUT_MS,
    dialTimeoutMs: DIAL_TIMEOUT_MS + options.electionTimeoutMs,
    forwardTimeoutMs: REQUEST_TIMEOUT_BASE_MS + 2 * options.electionTimeoutMs,
  };
}

/** Headers sent with every request to a peer. */
export function requestHeaders(context: Identity): Record<string, string> {
  const { lineage } = context.handler;
  return {
    ...(lineage !== undefined && { [HEADER.lineage]: lineage }),
    [HEADER.from]: formatId(context.handler.id),
    [HEADER.peerUrls]: context.peerUrls.join(","),
    ...commonHeaders(context),
  };
}

/** Headers sent with every response to a peer. */
export function answerHeaders(context: Context): HttpHeaders {
  return { [HEADER.memberId]: formatId(context.handler.id), ...commonHeaders(context) };
}

function commonHeaders(context: Identity): Record<string, string> {
  const { handler, zone } = context;
  return {
    [HEADER.serverVersion]: context.serverVersion,
    [HEADER.minClusterVersion]: MIN_CLUSTER_VERSION,
    [HEADER.clusterId]: formatId(handler.clusterId),
    [HEADER.holdfastVersion]: context.holdfastVersion,
    [HEADER.features]: PEER_FEATURES.join(","),
    ...(zone ? { [HEADER.zone]: Buffer.from(zone).toString("base64url") } : {}),
    ...(context.isReplica === true && { [HEADER.replica]: "true" }),
    [HEADER.process]: context.processId,
    [HEADER.snapshotsTaken]: STORE_FORMAT,
    ...(context.compressesValues === true && { [HEADER.compressedRecords]: COMPRESSED_RECORDS }),
    ...(handler.incarnation !== undefined && { [HEADER.incarnation]: handler.incarnation }),
    ...(handler.origin !== undefined && { [HEADER.origin]: handler.origin }),
  };
}

/**
 * A short description of an error: the `code` of a failed system call, or else the error's message.
 */
export function reasonOf(error: unknown): string {
  const { code, message } = error as { code?: unknown; message?: string };
  return typeof code === "string" ? code : (message ?? String(error));
}

/** Whether the host reported that nothing listens at the address. */
export function isRefused(error: unknown): boolean {
  const reason = reasonOf(error);
  return reason === "ECONNREFUSED" || reason === "ENOENT";
}
