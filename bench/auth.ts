/**
 * What authentication costs, beside etcd 3.7: server CPU time per request with and without it, and
 * the latency of a read while 100 users log in. One member; etcd's own benchmark tool is the load.
 *
 *     npm run build && HOLDFAST_UNDER_TEST=dist/program/main.js node bench/auth.ts [requests]
 */
import { dirname, join } from "node:path";
import {
  AuthClient,
  authRequest,
  grant,
  READWRITE,
  request,
} from "../test/support/harness/auth.ts";
import { METHODS } from "../test/support/harness/client.ts";
import { etcdBinaries } from "../test/support/harness/etcd-binaries.ts";
import { run, type Server, start } from "../test/support/harness/process.ts";
import { readCpuMicros } from "./process-stats.ts";

const REQUESTS = Number(process.argv[2] ?? 50_000);
const LOGINS = 100;
const ROUNDS = 3;
const LOADS = {
  put: ["put", "--key-size=8", "--val-size=256", "--key-space-size=1000"],
  get: ["range", "key"],
};

async function microsPerRequest(server: Server, words: readonly string[]): Promise<number> {
  const tool = join(dirname(etcdBinaries("3.7").etcd), "benchmark");
  const load = [
    `--endpoints=${server.address}`,
    "--conns=4",
    "--clients=100",
    `--total=${REQUESTS}`,
  ];
  const before = readCpuMicros(server.pid);
  const { code, stdout, stderr } = await run(tool, [...words, ...load], { deadlineMs: 300_000 });
  if (code !== 0 || stdout.includes("Error distribution")) throw new Error(stdout + stderr);
  return (readCpuMicros(server.pid) - before) / REQUESTS;
}

/**
 * Auth is switched on and off alternately, so that both modes see the same machine and JIT state.
 */
async function cpuColumns(server: Server, client: AuthClient): Promise<Record<string, number>> {
  const columns: Record<string, number> = {};
  for (const [name, words] of Object.entries(LOADS)) {
    await microsPerRequest(server, words);
    const off: number[] = [];
    const on: number[] = [];
    for (let round = 0; round < ROUNDS; round += 1) {
      off.push(await microsPerRequest(server, words));
      await client.must(authRequest({ type: "enable" }));
      on.push(await microsPerRequest(server, [...words, "--user=ann:ann-secret"]));
      await client.must(authRequest({ type: "disable" }), await client.login("root"));
    }
    columns[`${name} µs, off`] = median(off);
    columns[`${name} µs, on`] = median(on);
  }
  return columns;
}

async function loginColumns(client: AuthClient): Promise<Record<string, number>> {
  const users = Array.from({ length: LOGINS }, (_, at) => `user${at}`);
  for (const name of users) await client.addUser(name);
  await client.must(authRequest({ type: "enable" }));
  const token = await client.login("ann");
  const read = request(METHODS.range, { key: Buffer.from("key") });
  const state = { isBusy: true };
  const logins = Promise.all(users.map((name) => client.login(name))).finally(() => {
    state.isBusy = false;
  });
  const latenciesMs: number[] = [];
  while (state.isBusy) {
    const startMs = performance.now();
    await client.must(read, token);
    latenciesMs.push(performance.now() - startMs);
  }
  await logins;
  return {
    "median read ms": median(latenciesMs),
    "slowest read ms": Math.round(Math.max(...latenciesMs)),
  };
}

function median(values: readonly number[]): number {
  return Number(values.toSorted((a, b) => a - b)[values.length >> 1]?.toFixed(1));
}

const table: Record<string, Record<string, number>> = {};
for (const kind of ["etcd", "holdfast"] as const) {
  const server = await start(kind, { series: "3.7" });
  const client = new AuthClient(server.address);
  await client.addUser("root");
  await client.addUser("ann");
  await client.must(grant("ann", READWRITE, "\0", "\0"));
  table[kind] = { ...(await cpuColumns(server, client)), ...(await loginColumns(client)) };
  client.close();
  await server.dispose();
}
process.stdout.write(`${JSON.stringify(table, undefined, 2)}\n`);
