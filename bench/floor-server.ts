#!/usr/bin/env node
/**
 * What a replicated put cannot do without, and nothing else: one message from the client, one to
 * each follower, one durable write on each member, one answer. No consensus, no store, no checksum;
 * in batches as Holdfast makes them, on its own gRPC. Whatever Holdfast does comes on top, so what
 * this reaches beside etcd is the most that a program on this runtime can.
 *
 *   npm run bench -- --members 3 --cases c3-put-1 --holdfast bench/floor-server.ts
 *
 * The first member of `--initial-cluster` leads. Only it takes puts.
 */
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { GrpcServer, type Method, type ServerCall } from "../src/grpc/index.ts";
import {
  ConnectionGate,
  hostDisk,
  listen,
  openLog,
  systemClock,
  systemTimers,
} from "../src/host/index.ts";
import {
  encodeMessage,
  encodePutResponse,
  encodeRangeResponse,
  marshal,
  StatusResponseSchema,
} from "../src/wire/index.ts";
import { KV_PUT, KV_RANGE } from "./load/channel.ts";

const QUORUM = 2;
const LENGTH_BYTES = 4;
const RETRY_MS = 20;
/** Minutes of one client's puts. */
const ZEROS_BYTES = 64 * 1024 * 1024;

function flag(name: string): string {
  const found = process.argv.findLast((arg) => arg.startsWith(`--${name}=`));
  if (found === undefined) throw new Error(`--${name}=... is missing`);
  return found.slice(name.length + 3);
}

const members = flag("initial-cluster")
  .split(",")
  .map((pair) => ({ name: pair.split("=")[0], url: new URL(pair.slice(pair.indexOf("=") + 1)) }));
const own = members.findIndex(({ name }) => name === flag("name"));
const isLeader = own === 0;
const ids = members.map((_, at) => BigInt(at + 1));

const directory = flag("data-dir");
await hostDisk.makeDirectory(directory);
const log = await hostDisk.open(join(directory, "log"), "create");
// As the real log has zeros ahead: a write that makes its file grow takes longer.
const zeros = Buffer.alloc(512 * 1024);
for (let at = 0; at < ZEROS_BYTES; at += zeros.length) await log.writeDurable(zeros, at);
let logBytes = 0;

function append(bytes: Buffer): Promise<void> {
  const at = logBytes;
  logBytes += bytes.length;
  return log.writeDurable(bytes, at);
}

/* The leader */

interface Batch {
  readonly calls: readonly ServerCall[];
  copies: number;
}

interface Follower {
  readonly socket: Socket;
  /** Sent to it and not on its disk yet, oldest first. */
  readonly unacknowledged: Batch[];
}

const followers: Follower[] = [];
let waiting: { readonly call: ServerCall; readonly request: Buffer }[] = [];
let isWriting = false;
let isPlanned = false;

const header = { clusterId: 1n, memberId: ids[own] ?? 0n, revision: 1, raftTerm: 2 };
const answer = marshal((writer, response) => encodePutResponse(writer, header, response), {
  revision: 1,
  prevKv: undefined,
});

function copied(batch: Batch): void {
  batch.copies += 1;
  if (batch.copies === QUORUM) for (const call of batch.calls) call.respond(answer);
}

function begin(): void {
  isPlanned = false;
  if (isWriting || waiting.length === 0) return;
  const requests = waiting.map(({ request }) => request);
  const batch: Batch = { calls: waiting.map(({ call }) => call), copies: 0 };
  waiting = [];
  const body = Buffer.concat([Buffer.alloc(LENGTH_BYTES), ...requests]);
  body.writeUInt32LE(body.length - LENGTH_BYTES, 0);
  for (const { socket, unacknowledged } of followers) {
    unacknowledged.push(batch);
    socket.write(body);
  }
  isWriting = true;
  void append(body).then(() => {
    isWriting = false;
    copied(batch);
    begin();
  });
}

async function follow(url: URL): Promise<void> {
  for (;;) {
    const socket = connect(Number(url.port), url.hostname);
    const isOpen = await new Promise<boolean>((resolve) => {
      socket.once("connect", () => resolve(true)).once("error", () => resolve(false));
    });
    if (!isOpen) {
      await new Promise((resolve) => void setTimeout(resolve, RETRY_MS));
      continue;
    }
    socket.setNoDelay(true);
    const unacknowledged: Batch[] = [];
    // One byte for each batch that is on its disk.
    socket.on("data", (bytes) => {
      for (const batch of unacknowledged.splice(0, bytes.length)) copied(batch);
    });
    followers.push({ socket, unacknowledged });
    return;
  }
}

/* A follower */

function serveLeader(socket: Socket): void {
  socket.setNoDelay(true);
  let rest: Buffer = Buffer.alloc(0);
  socket.on("data", (bytes) => {
    rest = rest.length === 0 ? bytes : Buffer.concat([rest, bytes]);
    while (rest.length >= LENGTH_BYTES) {
      const end = LENGTH_BYTES + rest.readUInt32LE(0);
      if (rest.length < end) return;
      void append(rest.subarray(0, end)).then(() => socket.write("."));
      rest = rest.subarray(end);
    }
  });
}

/* Clients */

const nothing = marshal((writer, response) => encodeRangeResponse(writer, header, response), {
  revision: 1,
  kvs: [],
  more: false,
  count: 0,
});
const status = encodeMessage(StatusResponseSchema, {
  header: { clusterId: 1n, memberId: ids[own] ?? 0n, revision: 1n, raftTerm: 2n },
  leader: ids[0] ?? 0n,
  raftTerm: 2n,
});

const methods = new Map<string, Method>([
  [
    KV_PUT,
    {
      kind: "unary",
      handle(call, request) {
        waiting.push({ call, request: Buffer.from(request) });
        if (isPlanned || isWriting) return;
        isPlanned = true;
        setImmediate(begin);
      },
    },
  ],
  [KV_RANGE, { kind: "unary", handle: (call) => call.respond(nothing) }],
  ["/etcdserverpb.Maintenance/Status", { kind: "unary", handle: (call) => call.respond(status) }],
]);

const peerUrl = members[own]?.url;
if (isLeader) await Promise.all(members.slice(1).map(({ url }) => follow(url)));
else createServer(serveLeader).listen(Number(peerUrl?.port), peerUrl?.hostname);
const logger = openLog({ level: "warn", format: "json", outputs: ["stderr"] });
const server = new GrpcServer({ methods, clock: systemClock, timers: systemTimers, logger });
await listen({
  urls: [flag("listen-client-urls")],
  gate: new ConnectionGate(Number.POSITIVE_INFINITY),
  logger,
  onConnection: (connection) => server.serve(connection),
});
process.on("SIGTERM", () => process.exit(0));
