/** Runs etcd's own `benchmark` tool. */
import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { promisify } from "node:util";
import { misused } from "../test/support/harness/arguments.ts";
import { etcdBinaries } from "../test/support/harness/etcd-binaries.ts";
import { clientTlsFiles } from "./load/dial.ts";

/** Sends `total` requests to the members at `ports`, and rejects if one fails. */
export type Generator = (
  ports: readonly number[],
  words: readonly string[],
  total: number,
) => Promise<void>;

/** Exits with `usage` if the tool has not been built. */
export function etcdGenerator(usage: string): Generator {
  const { etcd, skip } = etcdBinaries("3.7");
  const tool = join(dirname(etcd), "benchmark");
  if (skip !== false) misused(skip, usage);
  if (!existsSync(tool)) misused(`${tool} is missing: run "npm run build:etcd -- 3.7"`, usage);
  return async (ports, words, total) => {
    const files = clientTlsFiles();
    const endpoints = ports.map((port) => `${files ? "https://" : ""}127.0.0.1:${port}`);
    const args = [...words, `--endpoints=${endpoints.join()}`, `--total=${total}`];
    if (files)
      args.push(`--cacert=${files.caFile}`, `--cert=${files.certFile}`, `--key=${files.keyFile}`);
    const { stdout } = await promisify(execFile)(tool, args, { maxBuffer: 64 * 1024 * 1024 });
    if (stdout.includes("Error distribution")) throw new Error(`${args.join(" ")}:\n${stdout}`);
  };
}
