/** Certificates are checked whatever Node.js's variables say, and wherever a call is served. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ctl } from "../../support/harness/ctl.ts";
import { FrozenDisk } from "../../support/harness/frozen-disk.ts";
import { type Pair, Pki } from "../../support/harness/pki.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  holdfastCommand,
  poll,
  run,
  start,
  temporaryDirectory,
} from "../../support/harness/process.ts";

const skip = FrozenDisk.missing();
const QUICK = ["--dial-timeout=1s", "--command-timeout=2s"];
const serving = ({ certFile, keyFile }: Pair) => [
  `--cert-file=${certFile}`,
  `--key-file=${keyFile}`,
];
const presenting = ({ certFile, keyFile }: Pair) => [`--cert=${certFile}`, `--key=${keyFile}`];

test("certificates: Node.js's variables are set → ctl and the member still refuse what their CAs do not cover", async (t) => {
  const [own, extra, address] = [new Pki(), new Pki(), `127.0.0.1:${await freePort()}`];
  const env = { NODE_TLS_REJECT_UNAUTHORIZED: "0", NODE_EXTRA_CA_CERTS: extra.caFile };
  const server = await start("holdfast", {
    flags: [
      ...serving(own.issue("server")),
      "--client-cert-auth",
      `--listen-client-urls=https://${address}`,
    ],
    env: { ...env, SSL_CERT_FILE: own.caFile },
    isReadyAwaited: false,
  });
  t.after(() => server.dispose());
  await server.says(/ready to serve client requests/);
  const { program, args } = holdfastCommand();
  const put = async (ca: Pki, issuer: Pki) => {
    const tls = [
      `--endpoints=https://${address}`,
      `--cacert=${ca.caFile}`,
      ...presenting(issuer.issue("ann")),
    ];
    return (await run(program, [...args, "ctl", ...tls, ...QUICK, "put", "k", "v"], { env }))
      .stdout;
  };
  assert.deepEqual(
    [await put(own, own), await put(extra, own), await put(own, extra)],
    ["OK\n", "", ""],
  );
});

test("certificates: --auto-tls with --client-cert-auth → only clients of the CA are served", async (t) => {
  const [own, other, url] = [new Pki(), new Pki(), `https://127.0.0.1:${await freePort()}`];
  const checks = ["--client-cert-auth", `--trusted-ca-file=${own.caFile}`];
  const flags = ["--auto-tls", ...checks, `--listen-client-urls=${url}`];
  const server = await start("holdfast", { flags, isReadyAwaited: false });
  t.after(() => server.dispose());
  await server.says(/ready to serve client requests/);
  const put = async (...words: string[]) =>
    (await ctl([`--endpoints=${url}`, "--insecure-skip-tls-verify", ...words, "put", "k", "v"]))
      .stdout;
  const strangers = [put(...QUICK), put(...QUICK, ...presenting(other.issue("eve")))];
  assert.deepEqual(await Promise.all(strangers), ["", ""]);
  assert.equal(await put(...presenting(own.issue("ann"))), "OK\n");
});

test("certificates: a member forwards, and peers are not verified → the peer checks the client's certificate, and gets no password", {
  skip,
}, async (t) => {
  const [disk, pki, other] = [FrozenDisk.make(), new Pki(), new Pki()];
  const bothCas = join(temporaryDirectory("cas"), "both.pem");
  writeFileSync(bothCas, [pki, other].map(({ caFile }) => readFileSync(caFile, "utf8")).join(""));
  const urls = () =>
    Promise.all([0, 1, 2].map(async () => `https://127.0.0.1:${await freePort()}`));
  const [clientUrls, peerUrls, own] = [await urls(), await urls(), serving(pki.issue("server"))];
  const startMember = (peerUrl: string, at: number) =>
    start("holdfast", {
      isReadyAwaited: false,
      ...(at === 0 && { dataDirectory: join(disk.path, "m0") }),
      flags: [
        ...[...own, "--client-cert-auth", `--trusted-ca-file=${at === 0 ? bothCas : pki.caFile}`],
        ...[`--name=m${at}`, "--peer-auto-tls", `--listen-client-urls=${clientUrls[at]}`],
        ...[`--listen-peer-urls=${peerUrl}`, `--initial-advertise-peer-urls=${peerUrl}`],
        `--initial-cluster=${peerUrls.map((url, index) => `m${index}=${url}`).join()}`,
      ],
    });
  const servers = await Promise.all(peerUrls.map(startMember));
  t.after(() => Promise.all(servers.map((one) => one.dispose())).finally(() => disk.remove()));
  for (const server of servers) await server.says(/ready to serve client requests/);
  const [ann, eve] = [pki.issue("ann"), other.issue("eve")];
  const call = (at: number, pair: Pair, ...words: string[]) =>
    ctl([`--endpoints=${clientUrls[at]}`, `--cacert=${pki.caFile}`, ...presenting(pair), ...words]);
  const writes = (at: number, pair: Pair) =>
    poll(`a write on m${at}`, async () => (await call(at, pair, "put", "k", "v")).code === 0);
  await writes(0, eve);

  await disk.whileFrozen(async () => {
    await writes(1, ann);
    await servers[0]!.says(/forwarding client calls to another member/);
    await writes(0, ann);
    assert.match((await call(0, eve, "put", "k", "v")).stderr, /refuses the client certificate/);
    assert.notEqual((await call(0, ann, ...QUICK, "user", "add", "bob:secret")).code, 0);
    assert.equal((await call(1, ann, "user", "list")).stdout, "");
  });
});
