/** Divides the busy time of a member's main thread among the stages of a write. */
import { type CpuProfile, fileOf } from "./profile-summary.ts";

/** A function belongs to the first stage that matches its file. */
const STAGE_FILES = [
  ["WAL", /^src\/storage\/wal\/|\/files\/disk\.ts|\/storage-queue\.ts|^node:(internal\/)?fs/],
  ["watch delivery", /^src\/state\/watch\/|^src\/api\/rpc\/watch|\/watch-pump\.ts/],
  [
    "apply and MVCC",
    /^src\/(state|storage)\/|^node_modules\/lmdb|\/member\/.*(store\/|compaction\/|entry-applier|replication\/apply-queue)/,
  ],
  [
    "TLS and sockets",
    /\/host\/.*(socket-connection|tls-)|^node:(net|tls|_tls|internal\/(tls|stream))/,
  ],
  ["HTTP/2 and gRPC", /^src\/protocol\/(http2|grpc)\//],
  ["request handling", /^src\/api\/|^src\/foundation\/scheduler\//],
  [
    "Raft and peers",
    /^src\/protocol\/raft\/|^src\/cluster\/|\/host\/.*(http-stream|http1|http-body)/,
  ],
] as const;

export const STAGES = [
  "TLS and sockets",
  "HTTP/2 and gRPC",
  "request handling",
  "Raft and peers",
  "WAL",
  "apply and MVCC",
  "watch delivery",
  "GC",
  "native, outside JavaScript",
  "other",
] as const;
export type Stage = (typeof STAGES)[number];

export interface StageProfile extends CpuProfile {
  /** In microseconds, on the clock of `process.hrtime`. */
  readonly startTime: number;
}

/**
 * The microseconds of each stage between two times. Shared code, such as codecs and built-in
 * functions, counts for the nearest caller that has a stage. V8 reports the event loop's own work,
 * which includes reading and decrypting from sockets, without any caller.
 */
export function stageMicros(
  profile: StageProfile,
  fromMicros: number,
  toMicros: number,
): Map<Stage, number> {
  const nodes = new Map(profile.nodes.map((node) => [node.id, node]));
  const stages = new Map<number, Stage>();
  const visit = (id: number, inherited: Stage): void => {
    const node = nodes.get(id);
    if (node === undefined || node.callFrame.functionName === "(idle)") return;
    const stage = stageOf(node.callFrame.functionName, fileOf(node.callFrame.url)) ?? inherited;
    stages.set(id, stage);
    for (const child of node.children ?? []) visit(child, stage);
  };
  visit(profile.nodes[0]?.id ?? 0, "other");
  const micros = new Map<Stage, number>();
  let nowMicros = profile.startTime;
  for (const [position, id] of profile.samples.entries()) {
    const delta = profile.timeDeltas[position] ?? 0;
    nowMicros += delta;
    const stage = stages.get(id);
    if (stage === undefined || nowMicros <= fromMicros || nowMicros > toMicros) continue;
    micros.set(stage, (micros.get(stage) ?? 0) + Math.max(0, delta));
  }
  return micros;
}

function stageOf(functionName: string, file: string): Stage | undefined {
  if (functionName === "(garbage collector)") return "GC";
  if (functionName === "(program)") return "native, outside JavaScript";
  // The source maps of the built program lead to the compiled files.
  const source = file.replace(/^dist\/(.+)\.js$/, "src/$1.ts");
  return STAGE_FILES.find(([, files]) => files.test(source))?.[0];
}
