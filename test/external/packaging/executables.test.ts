/** The single executables, built from this checkout. release.test.ts has the archives. */
import assert from "node:assert/strict";
import {
  chmodSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http2";
import { join } from "node:path";
import { before, describe, test } from "node:test";
import { buildExecutables } from "../../../tools/package/executable/build.ts";
import type { Architecture } from "../../../tools/package/tree.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  Background,
  http,
  poll,
  probe,
  ROOT,
  run,
  temporaryDirectory,
} from "../../support/harness/process.ts";

describe("single executables", { skip: process.platform !== "linux" && "needs Linux" }, () => {
  const bin = temporaryDirectory("executables");

  async function output(name: string, ...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await run(join(bin, name), words, { env: { PATH: "" } });
    assert.equal(code, 0, stderr);
    return stdout;
  }

  before(async () => {
    const arch = process.arch as Architecture;
    const places = { tree: ROOT, work: temporaryDirectory("work"), outputDirectory: bin };
    await buildExecutables({ ...places, arch, etcdVersion: "3.5.99" });
    chmodSync(bin, 0o755);
    renameSync(join(bin, "etcdutl"), join(bin, "renamed"));
  });

  test("executables: under any name → report the version that they were built for", async () => {
    assert.match(await output("etcd", "--version"), /^etcd Version: 3\.5\.99\n/);
    assert.equal(await output("etcdctl", "version"), "etcdctl version: 3.5.99\nAPI version: 3.5\n");
    assert.equal(await output("renamed", "version"), "etcdutl version: 3.5.99\nAPI version: 3.5\n");
  });

  test("executables: keep the hardening of Node.js, and need no libatomic", async () => {
    const { stdout, stderr } = await run("readelf", ["-W", "-l", "-d", join(bin, "etcd")]);
    assert.equal(stderr, "");
    assert.match(stdout, /GNU_RELRO/);
    assert.match(stdout, /GNU_STACK .* RW  /);
    assert.match(stdout, /Flags: NOW PIE/);
    assert.doesNotMatch(stdout, / RWE |libatomic/);
  });

  test("executables: after strip → still run", async () => {
    const stripped = await run("strip", ["-o", join(bin, "stripped"), join(bin, "etcd")]);
    assert.equal(stripped.code, 0, stripped.stderr);
    assert.match(await output("stripped", "--version"), /^etcd Version: 3\.5\.99\n/);
  });

  test("etcd: closed standard streams, and its configuration on a descriptor → has its settings, libraries and assets", async (t) => {
    const [port, consolePort, tracePort] = [await freePort(), await freePort(), await freePort()];
    const paths: string[] = [];
    const collector = createServer((request) => paths.push(request.url));
    collector.listen(tracePort, "127.0.0.1");
    t.after(() => void collector.close());
    const [directory, url] = [temporaryDirectory("member"), `http://127.0.0.1:${port}`];
    const file = join(directory, "etcd.yaml");
    const config = {
      "data-dir": join(directory, "data"),
      "listen-client-urls": url,
      "advertise-client-urls": url,
      "listen-peer-urls": `https://127.0.0.1:${await freePort()}`,
      "peer-transport-security": { "auto-tls": true },
      "enable-distributed-tracing": true,
      "distributed-tracing-address": `127.0.0.1:${tracePort}`,
      "distributed-tracing-sampling-rate": 1_000_000,
    };
    writeFileSync(file, JSON.stringify(config));
    const words = [join(bin, "etcd"), "--config-file", "/dev/fd/9"];
    const closing = ["-c", 'exec "$@" <&- >&- 2>&- 9<"$0"', file];
    const server = new Background("sh", [...closing, ...words], { MALLOC_ARENA_MAX: "" });
    t.after(() => server.end("SIGKILL"));
    await poll("it serves", async () => (await probe(`${url}/version`)) !== undefined);
    const read = (name: string): string => readFileSync(`/proc/${server.pid}/${name}`, "utf8");
    assert.deepEqual([read("comm"), read("cmdline")], ["etcd\n", `${words.join("\0")}\0`]);
    const names = readdirSync(`/proc/${server.pid}/task`).map((id) => read(`task/${id}/comm`));
    assert.equal(names.filter((name) => name === "libuv-worker\n").length, 16);
    assert.equal(readlinkSync(`/proc/${server.pid}/fd/2`), "/dev/null");
    assert.equal(await output("etcdctl", "--endpoints", url, "put", "k", "v"), "OK\n");

    const address = `127.0.0.1:${consolePort}`;
    const flags = ["--endpoints", url, "--listen", address];
    const web = new Background(join(bin, "etcd"), ["console", ...flags]);
    t.after(() => web.end("SIGKILL"));
    await poll("the console serves", async () => (await probe(`http://${address}`)) !== undefined);
    assert.match((await http(`http://${address}/icon.svg`)).body, /<svg/);
    await poll("a trace arrives", () => paths.some((path) => path.endsWith("TraceService/Export")));
  });

  test("executables: nobody, a read-only root, and data on noexec → serve, and restore as their version", {
    skip: process.getuid?.() !== 0 && "needs root",
  }, async () => {
    const prepare = `ip link set lo up
      mount --bind / root; mount -o remount,bind,ro root
      mount --bind -o ro ${bin} root/opt
      mount -t proc none root/proc; mount --bind -o ro /dev root/dev
      mount -t tmpfs -o noexec none root/mnt
      chroot --userspec=65534:65534 root env -i -C /mnt PATH=/opt /bin/sh -ec "$0"`;
    const script = `export ETCDCTL_COMMAND_TIMEOUT=60s ETCDCTL_DIAL_TIMEOUT=60s
      etcd --data-dir first --compat 3.4 &
      etcdctl user add alice:secret
      etcdctl snapshot save snapshot.db >&2
      # Up to 3.5, it has four columns and counts all rows, although this store has no key.
      renamed snapshot status snapshot.db | /bin/grep -Eq '^[^,]+, 0, [1-9][0-9]*, [^,]+$' || exit 1
      kill $!; wait $!
      renamed snapshot restore snapshot.db --data-dir second
      etcd --data-dir second &
      etcdctl user list
      etcdctl endpoint status`;
    const flags = ["--net", "--pid", "--fork", "--kill-child", "--mount"];
    const words = [...flags, "sh", "-ec", `mkdir root; ${prepare}`, script];
    const { stdout, stderr } = await run("unshare", words, { cwd: temporaryDirectory("root") });
    assert.match(stdout, /^User alice created\nalice\n.*, 3\.5\.99, /, stdout + stderr);
    assert.doesNotMatch(stderr, /cannot load|Warning:/);
  });
});
