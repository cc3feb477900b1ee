/** Requests that are in flight while authentication is turned on. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "#client";
import { startMember } from "../../../src/index.ts";
import { AuthClient, authRequest, grant, READWRITE } from "../../support/harness/auth.ts";
import { Pki } from "../../support/harness/pki.ts";
import { freePort } from "../../support/harness/ports.ts";
import { temporaryDirectory } from "../../support/harness/process.ts";

test("auth enable: writes in flight with a user's certificate or v2 password → none fails", async (t) => {
  const pki = new Pki();
  const [own, ann] = [pki.issue("server", ["127.0.0.1"]), pki.issue("ann")];
  const plain = `http://127.0.0.1:${await freePort()}`;
  const secure = `https://127.0.0.1:${await freePort()}`;
  const auditLog = join(temporaryDirectory("auth-enable-audit"), "audit.log");
  const member = await startMember({
    dataDirectory: temporaryDirectory("auth-enable"),
    listenClientUrls: [plain, secure],
    flags: {
      "bcrypt-cost": 4,
      "cert-file": own.certFile,
      "key-file": own.keyFile,
      "trusted-ca-file": pki.caFile,
      "client-cert-auth": true,
      "enable-v2": true,
      "audit-log": auditLog,
    },
  });
  const admin = new AuthClient(new URL(plain).host);
  const [ca, cert, key] = [pki.caFile, ann.certFile, ann.keyFile].map((file) => readFileSync(file));
  const client = connect({ endpoints: [secure], tls: { ca, cert, key }, timeoutMs: 30_000 });
  const close = async () => {
    admin.close();
    client.close();
    await member.close();
  };
  t.after(close);
  await admin.addUser("root");
  await admin.addUser("ann");
  await admin.must(grant("ann", READWRITE, "/a"));
  const putV3 = () => client.kv.put("/a", "1");
  const putV2 = async () => {
    const headers = { authorization: `Basic ${btoa("ann:ann-secret")}` };
    const response = await fetch(`${plain}/v2/keys/a?value=1`, { method: "PUT", headers });
    assert.ok(response.ok, await response.text());
  };
  await putV3();

  for (const put of [putV3, putV2]) {
    for (let round = 0; round < 10; round += 1) {
      const enabled = admin.must(authRequest({ type: "enable" }));
      await Promise.all([enabled, ...Array.from({ length: 20 }, put)]);
      await assert.rejects(client.kv.put("/b", "1"), /permission denied/);
      await admin.must(authRequest({ type: "disable" }), await admin.login("root"));
    }
  }

  // The audit log names a user only while authentication is on.
  await close();
  const lines = readFileSync(auditLog, "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
  const first = (name) => lines.find(({ operation }) => operation === name);
  assert.deepEqual([first("Put").user, first("Put").certificate], [undefined, "ann"]);
  assert.equal(first("AuthDisable").user, "root");
});
