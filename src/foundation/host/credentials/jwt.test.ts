import assert from "node:assert/strict";
import { createHmac, generateKeyPairSync, type KeyObject } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { Prng } from "#base";
import { JWT_METHODS, openJwtSigner } from "./jwt.ts";

const directory = mkdtempSync(join(tmpdir(), "holdfast-jwt-"));
after(() => rmSync(directory, { recursive: true }));

function file(name: string, key: KeyObject | string): string {
  const text =
    typeof key === "string"
      ? key
      : key.export({ type: key.type === "public" ? "spki" : "pkcs8", format: "pem" });
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

const curve = (namedCurve: string) => generateKeyPairSync("ec", { namedCurve });
const rsa = file("rsa", generateKeyPairSync("rsa", { modulusLength: 2_048 }).privateKey);
const KEYS: Record<string, string> = {
  HS: file("secret", "a shared secret"),
  RS: rsa,
  PS: rsa,
  ES256: file("p256", curve("P-256").privateKey),
  ES384: file("p384", curve("P-384").privateKey),
  ES512: file("p521", curve("P-521").privateKey),
  EdDSA: file("ed", generateKeyPairSync("ed25519").privateKey),
};
const open = (method: string, privateKeyFile: string, publicKeyFile = "") =>
  openJwtSigner({ method, privateKeyFile, publicKeyFile, ttlMs: 60_000 });
const claims = { username: "ann", revision: 7, expiresAtMs: 4_000_000_000_000 };

test("jwt: each of etcd's methods → its own tokens are accepted until they expire (AR-02)", async () => {
  for (const method of JWT_METHODS) {
    const signer = await open(method, KEYS[method] ?? KEYS[method.slice(0, 2)] ?? "");
    assert.deepEqual(await signer.verify(await signer.sign(claims)), claims, method);
    assert.deepEqual(await signer.verify(await signer.sign({ ...claims, expiresAtMs: 1_000 })), {
      cause: "it has expired",
    });
  }
});

test("jwt: tokens with unusual claims are accepted or rejected as in etcd", async () => {
  const signer = await open("HS256", file("secret", "a shared secret"));
  const verify = (payload: string) => {
    const parts = ['{"alg":"HS256"}', payload].map((part) =>
      Buffer.from(part).toString("base64url"),
    );
    const mac = createHmac("sha256", "a shared secret").update(parts.join(".")).digest("base64url");
    return signer.verify([...parts, mac].join("."));
  };
  const forever = { ...claims, expiresAtMs: Number.POSITIVE_INFINITY };
  for (const [more, expected] of [
    [{ revision: 7.9 }, forever],
    [{ revision: 1e18 }, { ...forever, revision: Number.MAX_SAFE_INTEGER }],
    [{ exp: 0, nbf: 0, iat: "yesterday" }, forever],
    [{ exp: 4_000_000_000.9 }, claims],
    [{ exp: 0.5 }, { cause: "it has expired" }],
    [{ nbf: 4_000_000_000 }, { cause: 'it is not valid yet ("nbf")' }],
    [{ exp: null }, { cause: 'its "exp" or "nbf" claim is not a number' }],
    [{ revision: "7" }, { cause: 'its "revision" claim is missing, negative or not a number' }],
  ]) {
    const payload = JSON.stringify({ username: "ann", revision: 7, ...more });
    assert.deepEqual(await verify(payload), expected, payload);
  }
  assert.deepEqual(await verify("{"), { cause: "its claims are not JSON" });
  assert.deepEqual(await verify("null"), { cause: 'it has no "username" claim' });
});

test("jwt: a key file in UTF-16 → the same key", async () => {
  const text = `\ufeff${readFileSync(rsa, "utf8")}`;
  writeFileSync(`${rsa}.utf16`, text, "utf16le");
  const token = await (await open("RS256", `${rsa}.utf16`)).sign(claims);
  assert.deepEqual(await (await open("RS256", rsa)).verify(token), claims);
});

test("jwt: a token of another method, or with random damage → invalid, and never an error", async () => {
  const signer = await open("RS256", rsa);
  assert.deepEqual(await signer.verify(await (await open("PS256", rsa)).sign(claims)), {
    cause: "it is not signed with RS256, the sign-method in --auth-token",
  });
  const token = await signer.sign(claims);
  const prng = new Prng(1);
  const nested = Buffer.from("[".repeat(3_000)).toString("base64url");
  for (let count = 0; count < 500; count += 1) {
    const at = prng.below(token.length - 10);
    const damaged =
      token.slice(0, at) +
      prng.pick(["", ".", "%", "é", nested]) +
      token.slice(at + 1 + prng.below(5));
    if (damaged !== token) assert.ok("cause" in (await signer.verify(damaged)), damaged);
  }
});

test("jwt: a key that is missing, unreadable or of the wrong kind → says which, at startup", async () => {
  await assert.rejects(open("RS256", ""), /RS256 needs priv-key, pub-key or both/);
  await assert.rejects(open("HS256", ""), /HS256 needs priv-key/);
  await assert.rejects(
    open("RS256", join(directory, "none")),
    /cannot read a key from priv-key=.*none/,
  );
  for (const [label, cause] of [
    ["OPENSSH PRIVATE KEY", /OpenSSH's format; convert it/],
    ["ENCRYPTED PRIVATE KEY", /is encrypted.*decrypt it/],
    ["CERTIFICATE REQUEST", /must be a PEM private key/],
  ] as const) {
    await assert.rejects(open("RS256", file("wrong", `-----BEGIN ${label}-----\n`)), cause);
  }
  await assert.rejects(open("ES256", rsa), /does not fit sign-method=ES256/);
  await assert.rejects(
    open("RS256", rsa, file("other", curve("P-256").publicKey)),
    /does not belong to/,
  );
});
