/** Debian's Patroni with real PostgreSQL. Under root, it runs as the user postgres. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { SKIP_UNLESS_LONG } from "./long-suite.ts";
import { freePort } from "./ports.ts";
import { Background, poll, probe, run } from "./process.ts";

type Role = "leader" | "primary" | "replica";

const PATRONI = "/usr/bin/patroni";
const [INITDB] = globSync("/usr/lib/postgresql/*/bin/initdb");
const BIN = dirname(INITDB ?? "");
const WAIT_TIMEOUT_MS = 180_000;

export function whyNoPatroni(): string | false {
  if (SKIP_UNLESS_LONG) return SKIP_UNLESS_LONG;
  return existsSync(PATRONI) && INITDB !== undefined
    ? false
    : "patroni or postgresql is not installed";
}

export async function startPatroni(name: string, directory: string, store: object) {
  const [api, port] = [`127.0.0.1:${await freePort()}`, await freePort()];
  const data = join(directory, name);
  const config = {
    scope: "pg",
    name,
    restapi: { listen: api, connect_address: api },
    ...store,
    bootstrap: {
      dcs: { ttl: 20, loop_wait: 2, retry_timeout: 8 },
      initdb: ["no-sync"],
      pg_hba: [
        "local all all trust",
        "host all all 127.0.0.1/32 trust",
        "host replication all 127.0.0.1/32 trust",
      ],
    },
    postgresql: {
      listen: `127.0.0.1:${port}`,
      connect_address: `127.0.0.1:${port}`,
      data_dir: data,
      bin_dir: BIN,
      pgpass: `${data}.pgpass`,
      authentication: {
        superuser: { username: "postgres" },
        replication: { username: "replicator" },
      },
      parameters: { unix_socket_directories: directory, shared_buffers: "16MB", fsync: "off" },
    },
    watchdog: { mode: "off" },
  };
  writeFileSync(`${data}.yml`, JSON.stringify(config));
  const asPostgres = ["setpriv", "--reuid=postgres", "--regid=postgres", "--init-groups"];
  const [program, ...args] = [
    ...(process.getuid?.() === 0 ? asPostgres : []),
    "env",
    "-C",
    directory,
    PATRONI,
    `${data}.yml`,
  ];
  const patroni = new Background(program, args);
  const psql = ["-h", "127.0.0.1", "-p", String(port), "-U", "postgres", "-Atc"];
  const is = async (role: Role) => (await probe(`http://${api}/${role}`))?.status === 200;
  return {
    is,
    log: () => patroni.stderr,
    sql: async (text: string) => (await run(join(BIN, "psql"), [...psql, text])).stdout.trim(),
    becomes: (role: Role) =>
      poll(`${name} is ${role}`, () => is(role), WAIT_TIMEOUT_MS).catch((error: unknown) =>
        assert.fail(`${String(error)}\n${patroni.stderr.slice(-4_000)}`),
      ),
    /** Like a machine crash: the leader key is not released, and has to expire. */
    crash: async () => {
      void patroni.end("SIGKILL");
      const pidFile = join(data, "postmaster.pid");
      if (!existsSync(pidFile)) return;
      execFileSync("kill", ["-QUIT", readFileSync(pidFile, "utf8").split("\n")[0] ?? ""]);
      await poll("PostgreSQL ends", () => !existsSync(pidFile));
    },
  };
}
