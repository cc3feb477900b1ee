/**
 * Server CPU time for each request over HTTP/1.1, beside etcd: the JSON gateway against etcd 3.7,
 * the v2 API against etcd 3.4. One member, 16 keep-alive connections, values of 256 bytes.
 *
 *     node bench/http-api.ts [requests]
 */
import { readFileSync } from "node:fs";
import { Agent, request } from "node:http";
import { type Server, start } from "../test/support/harness/process.ts";

const REQUESTS = Number(process.argv[2] ?? 20_000);
const CONNECTIONS = 16;
const KEYS = 1_000;
const VALUE = "v".repeat(256);
/** /proc counts in hundredths of a second. */
const MICROS_PER_TICK = 10_000;

type Shape = (key: string) => readonly [method: string, path: string, body: string];

const base64 = (text: string): string => Buffer.from(text).toString("base64");
const CASES: readonly (readonly ["3.4" | "3.7", Readonly<Record<string, Shape>>])[] = [
  [
    "3.7",
    {
      "gateway put": (key) => [
        "POST",
        "/v3/kv/put",
        `{"key":"${base64(key)}","value":"${base64(VALUE)}"}`,
      ],
      "gateway get": (key) => ["POST", "/v3/kv/range", `{"key":"${base64(key)}"}`],
    },
  ],
  [
    "3.4",
    {
      "v2 put": (key) => ["PUT", `/v2/keys/${key}`, `value=${VALUE}`],
      "v2 get": (key) => ["GET", `/v2/keys/${key}`, ""],
    },
  ],
];

function cpuMicros({ pid }: Server): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8")
    .replace(/^.*\) /, "")
    .split(" ");
  return (Number(fields[11]) + Number(fields[12])) * MICROS_PER_TICK;
}

async function load(server: Server, shape: Shape): Promise<void> {
  const agent = new Agent({ keepAlive: true });
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  const send = (key: string): Promise<void> =>
    new Promise((resolve, reject) => {
      const [method, path, body] = shape(key);
      const call = request(server.url + path, { method, agent, headers }, (response) => {
        if ((response.statusCode ?? 500) >= 300)
          reject(new Error(`${path}: ${response.statusCode}`));
        response.on("end", resolve).resume();
      });
      call.on("error", reject).end(body);
    });
  let sent = 0;
  const connection = async (): Promise<void> => {
    while (sent < REQUESTS) await send(`key${sent++ % KEYS}`);
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, connection));
  agent.destroy();
}

const table: Record<string, Record<string, number>> = {};
for (const [series, shapes] of CASES) {
  for (const kind of ["etcd", "holdfast"] as const) {
    const server = await start(kind, { series, flags: series === "3.4" ? ["--enable-v2"] : [] });
    for (const [name, shape] of Object.entries(shapes)) {
      // The first round includes JIT compilation.
      for (const round of ["first", "second"]) {
        const before = cpuMicros(server);
        await load(server, shape);
        const micros = Math.round((cpuMicros(server) - before) / REQUESTS);
        table[name] = { ...table[name], [`${kind} µs, ${round} round`]: micros };
      }
    }
    await server.dispose();
  }
}
console.table(table);
