/** Real members, of which one has a hung disk and is the only endpoint of its clients. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { ctl } from "../../support/harness/ctl.ts";
import { FrozenDisk } from "../../support/harness/frozen-disk.ts";
import { Pki } from "../../support/harness/pki.ts";
import { poll, temporaryDirectory } from "../../support/harness/process.ts";

const skip = FrozenDisk.missing();

test("forwarding: a hung disk → gRPC, the gateway and v2 are served, and audited under the real caller", {
  skip,
}, async (t) => {
  const [disk, pki, logs] = [FrozenDisk.make(), new Pki(), temporaryDirectory("audit")];
  const [server, ann] = [pki.issue("server", ["127.0.0.1"]), pki.issue("ann")];
  const cluster = await ProcessCluster.start("holdfast", {
    members: 3,
    directoryOf: (name) => (name === "m1" ? disk.path : ""),
    flags: [
      "--enable-v2",
      "--bcrypt-cost=4",
      "--client-cert-auth",
      `--trusted-ca-file=${pki.caFile}`,
      `--cert-file=${server.certFile}`,
      `--key-file=${server.keyFile}`,
    ],
    flagsOf: (name) => [`--audit-log=${name === "m1" ? disk.path : logs}/${name}.log`],
  });
  t.after(() => cluster.dispose().finally(() => disk.remove()));
  const [m1, m2] = cluster.members;
  await m1.restart([`--listen-client-urls=${m1.clientUrl},https://${m1.address}`]);
  const onM2 = async (line: string): Promise<void> => {
    const { code, stderr } = await ctl([`--endpoints=${m2.clientUrl}`, ...line.split(" ")]);
    assert.equal(code, 0, stderr);
  };
  for (const line of [
    "user add root:pw",
    "user add ann --no-password",
    "role add app",
    "role grant-permission app readwrite k",
    "user grant-role ann app",
    "auth enable",
  ])
    await onM2(line);
  const tls = [`--cacert=${pki.caFile}`, `--cert=${ann.certFile}`, `--key=${ann.keyFile}`];
  const asAnn = (...words: string[]) =>
    ctl([`--endpoints=https://${m1.address}`, ...tls, ...words]);
  const post = async (path: string, body: object, headers = {}) =>
    (
      await fetch(`${m1.clientUrl}/v3/${path}`, {
        method: "POST",
        body: JSON.stringify(body),
        headers,
      })
    ).json();

  await disk.whileFrozen(async () => {
    await onM2("--user=root:pw put other 1");
    await m1.server.says(/this member cannot serve/);
    assert.equal((await asAnn("put", "k", "v")).stdout, "OK\n");
    assert.match((await asAnn("put", "secret", "v")).stderr, /permission denied/);
    const { token } = await post("auth/authenticate", { name: "root", password: "pw" });
    const { kvs } = await post("kv/range", { key: btoa("k") }, { authorization: token });
    assert.equal(atob(kvs[0].value), "v");
    const v2 = async (headers = {}) =>
      (await fetch(`${m1.clientUrl}/v2/keys/k?value=1`, { method: "PUT", headers })).status;
    assert.deepEqual(
      [await v2(), await v2({ authorization: `Basic ${btoa("root:pw")}` })],
      [401, 201],
    );
    const probes = await Promise.all(
      ["livez", "readyz"].map((page) => fetch(`${m1.clientUrl}/${page}`)),
    );
    assert.deepEqual(
      probes.map(({ status }) => status),
      [200, 503],
    );
  });

  await m1.server.says(/this member serves again/);
  assert.equal((await asAnn("get", "k", "--consistency=s")).stdout, "k\nv\n");
  await poll("the serving member has audited the write and the denial", () => {
    const lines = ["m2", "m3"].flatMap((name) =>
      readFileSync(`${logs}/${name}.log`, "utf8").split("\n"),
    );
    const ofAnn = lines.filter(
      (line) => line.includes('"user":"ann"') && line.includes("127.0.0.1:"),
    );
    return ["ok", "denied"].every((result) =>
      ofAnn.some((line) => line.includes(`"result":"${result}"`)),
    );
  });
});
