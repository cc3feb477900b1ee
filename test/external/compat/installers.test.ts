/**
 * What installers and start scripts rely on (docs/operating/install.md). etcd passes too.
 *
 * The installers themselves were tried separately:
 * - kubespray 46dbdd39: the roles `etcd` and `recover_control_plane/etcd`, with TLS.
 * - etcd-manager ad35ed66: some integration tests, with local storage and longer time limits.
 * - Bitnami, without TLS: the scripts for 3.5 of May 2022, with a root password, and of those for
 *   3.6 only the check of a restarted member's log.
 * - Autobase d10e6755: the role `etcd`, with TLS.
 * - Debian 12's unit, without TLS.
 */
import assert from "node:assert/strict";
import { readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { describe, test, type TestContext } from "node:test";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { Pki } from "../../support/harness/pki.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  Background,
  etcdctl,
  holdfastCommand,
  http,
  type Kind,
  poll,
  ROOT,
  run,
  start,
  type StartOptions,
  temporaryDirectory,
} from "../../support/harness/process.ts";

const newUrl = async (): Promise<string> => `http://127.0.0.1:${await freePort()}`;
const newPath = (name: string): string => join(temporaryDirectory("installer"), name);

async function started(t: TestContext, kind: Kind, options: StartOptions) {
  const server = await start(kind, options);
  t.after(() => server.dispose());
  return server;
}

/** Runs an etcdctl that has the offline commands, and returns its output. */
async function oldCtl(kind: Kind, api: "2" | "3", ...words: string[]): Promise<string> {
  const { program, args } = holdfastCommand();
  const options = { env: { ETCDCTL_API: api } };
  const { code, stdout, stderr } = await (kind === "etcd"
    ? run(etcdBinaries("3.4").etcdctl, words, options)
    : run(program, [...args, "ctl", ...words], options));
  assert.equal(code, 0, stderr);
  return stdout;
}

for (const kind of ["etcd", "holdfast"] as const) {
  describe(kind, { skip: etcdBinaries().skip || etcdBinaries("3.4").skip }, () => {
    test("etcdctl: snapshot status, restore and defrag → work on files (CT-31)", async (t) => {
      const [file, dataDirectory] = [newPath("snapshot.db"), newPath("data")];
      const first = await started(t, kind, { series: "3.4" });
      await etcdctl(first, ["put", "k", "v"]);
      await etcdctl(first, ["snapshot", "save", file]);
      await first.stop();
      const ctl = (...words: string[]) => oldCtl(kind, "3", "--endpoints", first.url, ...words);
      assert.match(await ctl("snapshot", "status", file, "-w", "json"), /^\{.*"revision":2,/);
      await ctl("snapshot", "restore", file, "--data-dir", dataDirectory);
      await ctl("defrag", "--data-dir", dataDirectory);
      const second = await started(t, kind, { series: "3.4", dataDirectory });
      assert.equal((await etcdctl(second, ["get", "k"])).stdout, "k\nv\n");
    });

    test("etcdctl backup: a running member → a data directory with its v2 keys", async (t) => {
      const [dataDirectory, copy] = [newPath("data"), temporaryDirectory("copy")];
      const options = { series: "3.4", dataDirectory, flags: ["--enable-v2"] } as const;
      const first = await started(t, kind, options);
      await http(`${first.url}/v2/keys/k?value=v`, "PUT");
      await first.stop();
      const running = await started(t, kind, { ...options, ports: first.ports });
      await oldCtl(kind, "2", "backup", "--data-dir", dataDirectory, "--backup-dir", copy);
      await running.stop();
      const flags = [...options.flags, "--force-new-cluster"];
      const restored = await started(t, kind, { ...options, dataDirectory: copy, flags });
      assert.match((await http(`${restored.url}/v2/keys/k`)).body, /"value":"v"/);
    });

    test("process: started as etcd from PATH → has that name and command line", async (t) => {
      const bin = temporaryDirectory("bin");
      const target = kind === "etcd" ? etcdBinaries().etcd : join(ROOT, "bin", "holdfast");
      symlinkSync(target, join(bin, "etcd"));
      const url = await newUrl();
      const words = [`--data-dir=${newPath("data")}`, `--listen-peer-urls=${await newUrl()}`];
      words.push(`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`);
      const server = new Background("etcd", words, { PATH: `${bin}:${process.env.PATH}` });
      t.after(() => server.end("SIGKILL"));
      await poll("it serves", () => server.stderr.includes("ready to serve client requests"));
      assert.equal(readFileSync(`/proc/${server.pid}/comm`, "utf8"), "etcd\n");
      const { stdout } = await run("ps", ["-ww", "-o", "args=", "-p", String(server.pid)]);
      assert.equal(stdout.trim(), `etcd ${words.join(" ")}`);
    });

    test("log: a member with data → says whether its peer is of the same cluster", async (t) => {
      const urls = { a: await newUrl(), b: await newUrl() };
      const member = (name: "a" | "b", cluster: string, dataDirectory = newPath(name)) => {
        const flags = [`--name=${name}`, `--initial-cluster=${cluster}`];
        flags.push(`--listen-peer-urls=${urls[name]}`);
        flags.push(`--initial-advertise-peer-urls=${urls[name]}`);
        return started(t, kind, { flags, dataDirectory, isReadyAwaited: false });
      };
      const both = `a=${urls.a},b=${urls.b}`;
      const [a, b] = await Promise.all([member("a", both), member("b", both)]);
      await a.says("established TCP streaming connection with remote peer");
      await a.ready();
      await Promise.all([a.kill(), b.kill()]);
      await (await member("b", `b=${urls.b}`)).ready();
      await (await member("a", both, a.dataDirectory)).says('"error":"cluster ID mismatch"');
    });

    test("log: a start that fails → ends with the level fatal", async (t) => {
      const dataDirectory = join(import.meta.filename, "data");
      const server = await started(t, kind, { dataDirectory, isReadyAwaited: false });
      await server.says('"level":"fatal"');
      assert.equal((await server.exited).code, 1);
    });

    test("metrics port: TLS → speaks HTTP/2 and HTTP/1.1, and no gRPC", async (t) => {
      const pki = new Pki();
      const { certFile, keyFile } = pki.issue("server");
      const url = `https://127.0.0.1:${await freePort()}`;
      const tls = [`--cert-file=${certFile}`, `--key-file=${keyFile}`];
      await started(t, kind, { flags: [...tls, `--listen-metrics-urls=${url}`] });
      const trust = ["--cacert", pki.caFile];
      for (const version of ["2", "1.1"]) {
        const { stdout } = await run("curl", [
          "-si",
          `--http${version}`,
          ...trust,
          `${url}/metrics`,
        ]);
        assert.match(stdout, new RegExp(`^HTTP/${version} 200.*etcd_server_has_leader 1`, "s"));
      }
      const { stderr } = await etcdctl({ address: url }, [...trust, "get", "k"]);
      assert.match(stderr, /Unimplemented/);
    });

    test("start: invalid options that nothing uses → ignored", async (t) => {
      const dataDirectory = newPath("data");
      const malformed = "--initial-cluster=a=,b";
      const refused = await started(t, kind, { flags: [malformed], isReadyAwaited: false });
      assert.equal((await refused.exited).code, 1);
      const flags = ["--cert-file=/missing", "--v=2"];
      flags.push("--peer-cert-allowed-cn=a", "--peer-cert-allowed-hostname=b");
      flags.push("--test.outputdir=x");
      const env = { ETCD_BACKUP_RETENTION: "7", ETCD_PROXY: "off", ETCD_VERSION: "3" };
      const first = await started(t, kind, { dataDirectory, flags, env });
      await etcdctl(first, ["put", "k", "v"]);
      await first.stop();
      flags.push(malformed, "--key-file=/missing");
      const second = await started(t, kind, { dataDirectory, flags, ports: first.ports });
      assert.equal((await etcdctl(second, ["get", "k"])).stdout, "k\nv\n");
    });
  });
}

test("v2 API: its users and roles → 404, with the alternative", async (t) => {
  const { url } = await started(t, "holdfast", { flags: ["--enable-v2"] });
  for (const path of ["users", "roles/guest"]) {
    const { status, body } = await http(`${url}/v2/auth/${path}`);
    assert.equal(status, 404);
    assert.match(body, /those of the v3 API apply/);
  }
});
