export type { Compressor } from "./compressor.ts";
export type { Digest, Digests } from "./digest.ts";
export type { Disk, OpenFile, ReadableFile } from "./disk.ts";
export { type DiskSpaceFound, diskSpaceOf, DiskTooFull } from "./disk-space.ts";
export type { Entropy } from "./entropy.ts";
export { plainResponse, UNREAD_DROPPED } from "./http.ts";
export type {
  HttpChannel,
  HttpHandler,
  HttpRequest,
  HttpResponse,
  UnreadResponse,
} from "./http.ts";
export { readAll, statusText } from "./http-body.ts";
export type {
  HttpBody,
  HttpBodyEvents,
  HttpClient,
  HttpClientRequest,
  HttpClientResponse,
  HttpHeaders,
  HttpStreamEvents,
  HttpStreamHandler,
  HttpStreamRequest,
  HttpStreamResponse,
  PeerMismatch,
} from "./http-stream.ts";
export { type LineSink, type LogFields, type Logger, type LogLevel, SILENT_LOGGER } from "./log.ts";
export type { ProcessMemory } from "./memory.ts";
export type { Connection, ConnectionEvents, Listener, PeerInfo } from "./net.ts";
export { identityOfPeer } from "./net.ts";
export type { ObjectListing, ObjectStore } from "./object-store.ts";
export type { Clock, Timer, Timers } from "./time.ts";
export type { PasswordHasher, TokenClaims, TokenRejection, TokenSigner } from "./credentials.ts";
export type { CallMeter } from "./call-meter.ts";
export type { CallStage, CallTrace, LogProgress } from "./call-trace.ts";
export { backoffMs, sleep, waitAtMost, yieldToLoop } from "./waiting.ts";
export { SyncTimer } from "./sync-timer.ts";
export { DATA_NAMES } from "./data-names.ts";
export { UPGRADE_PROTOCOL } from "./http-stream.ts";
export { allowsOrigin, type PageOrigins, refusalOfPage } from "./web-pages.ts";
