import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { chmodSync, chownSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pki } from "../../../test/support/fixtures/pki.ts";
import { temporaryDirectory } from "../../../test/support/harness/process.ts";

async function initialized(): Promise<{ directory: string; path: string }> {
  const directory = temporaryDirectory("pki");
  const path = join(directory, "secret");
  assert.equal((await pki(["init", path])).code, 0);
  return { directory, path };
}

test("pki init: writes a private file, and never overwrites one", async () => {
  const { directory, path } = await initialized();
  const text = readFileSync(path, "utf8");
  assert.match(text, /^current [\da-f]{8}-[\da-f]{64}$/m);
  assert.equal(statSync(path).mode & 0o777, 0o600);
  assert.match((await pki(["init", path])).stderr, /already exists and is left unchanged/);
  assert.equal(readFileSync(path, "utf8"), text);
  assert.deepEqual(readdirSync(directory), ["secret"]);
  assert.match((await pki(["init", join(directory, "no", "file")])).stderr, /does not exist/);
});

test("pki client: the files pass strict verification as a client, and not as a server", async () => {
  const { directory, path } = await initialized();
  const out = join(directory, "app");
  const words = ["client", "system:äpp", "--out", out, "--valid-for", "2h"];
  assert.equal((await pki(words, { ETCDCTL_CLUSTER_SECRET_FILE: path })).code, 0);
  const certificate = new X509Certificate(readFileSync(join(out, "cert.pem")));
  assert.equal(certificate.toLegacyObject().subject.CN, "system:äpp");
  const spanMs = certificate.validToDate.getTime() - certificate.validFromDate.getTime();
  assert.equal(spanMs, (7 * 24 + 2) * 3_600_000);
  assert.equal(statSync(join(out, "key.pem")).mode & 0o777, 0o600);
  const verify = (purpose: string): string =>
    execFileSync(
      "openssl",
      ["verify", "-x509_strict", "-purpose", purpose, "-CAfile", "ca.pem", "cert.pem"],
      { cwd: out, encoding: "utf8", stdio: "pipe" },
    );
  assert.equal(verify("sslclient"), "cert.pem: OK\n");
  assert.throws(() => verify("sslserver"), /certificate purpose/);
});

test("pki client: a renewal → the files keep their mode and owner", async (t) => {
  const { directory, path } = await initialized();
  const issue = () => pki(["client", "app", "--out", directory, `--cluster-secret-file=${path}`]);
  const key = join(directory, "key.pem");
  await issue();
  chmodSync(key, 0o640);
  const skip = process.getuid?.() !== 0 && "needs root";
  await t.test("the owner is another user", { skip }, () => chownSync(key, 65_534, 4));
  const [before, text] = [statSync(key), readFileSync(key, "utf8")];
  assert.equal((await issue()).code, 0);
  assert.notEqual(readFileSync(key, "utf8"), text);
  const after = statSync(key);
  assert.deepEqual([after.mode, after.uid, after.gid], [before.mode, before.uid, before.gid]);
  assert.deepEqual(readdirSync(directory), ["ca.pem", "cert.pem", "key.pem", "secret"]);
});

test("pki client: bad arguments → an error, and no files", async () => {
  const { directory, path } = await initialized();
  const errorOf = async (...words: string[]): Promise<string> =>
    (await pki(["client", "--out", join(directory, "out"), ...words])).stderr;
  const secret = `--cluster-secret-file=${path}`;
  assert.match(await errorOf("app"), /set --cluster-secret-file/);
  assert.match(await errorOf(secret, ""), /cannot be a certificate's name/);
  assert.match(await errorOf(secret, "a\nb"), /cannot be a certificate's name/);
  assert.match(await errorOf(secret, "app", "--valid-for=0s"), /at least 1s/);
  assert.deepEqual(readdirSync(directory), ["secret"]);
});

test("pki revoke: by name → says that the name is not checked, and where to see names", async () => {
  const { path } = await initialized();
  const revoke = (...words: string[]) => pki(["revoke", `--cluster-secret-file=${path}`, ...words]);
  const { code, stdout } = await revoke("--name", "ap");
  assert.equal(code, 0);
  assert.match(stdout, /name was not checked.*"holdfast pki status" lists the names/s);
  assert.match((await revoke("--serial", "11".repeat(16))).stdout, /^Revoked (?!.*not checked)/s);
});

test("pki revoke: a second name or serial is refused, since the first would stay valid", async () => {
  const { path } = await initialized();
  for (const flag of ["name", "serial", "cert"]) {
    const words = ["revoke", `--cluster-secret-file=${path}`, `--${flag}=a`, `--${flag}=b`];
    const { code, stderr } = await pki(words);
    assert.notEqual(code, 0);
    assert.match(stderr, /already set to "a", and takes only one value/);
  }
});
