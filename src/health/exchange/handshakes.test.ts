import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { fakeLogger } from "#fakes";
import {
  ConnectionGate,
  listen,
  openHttpClient,
  systemClock,
  systemTimers,
  TlsMaterial,
} from "#host";
import {
  ClusterSecret,
  createSecretFile,
  newSecretFile,
  PortCredentials,
  type SecretFile,
} from "#host/pki";
import { temporaryDirectory } from "../../../test/support/harness/process.ts";
import { Exchange } from "./exchange.ts";
import { handshakeFindings } from "./handshakes.ts";

const logger = fakeLogger();

async function tlsOf(t: TestContext, file: SecretFile, aheadDays = 0): Promise<TlsMaterial> {
  const path = `${temporaryDirectory("secret")}/secret`;
  await createSecretFile(path, file);
  const credentials = new PortCredentials({
    secret: await ClusterSecret.open(path, logger),
    port: "peer",
    clock: { wallMs: () => Date.now() + aheadDays * 86_400_000 },
    ...{ name: "m", hosts: () => ["127.0.0.1"], timers: systemTimers, logger },
  });
  t.after(() => credentials.close());
  return TlsMaterial.ofSecret(credentials, {}, logger);
}

/** What m1, which has `own`, finds at the peer port of m2. */
async function problemAt(t: TestContext, own: SecretFile, tls: TlsMaterial): Promise<string> {
  const gate = new ConnectionGate(100, logger);
  const [listener] = await listen({
    ...{ urls: ["https://127.0.0.1:0"], gate, logger, tls },
    streams: (_, response) => response.send(404, {}, ""),
  });
  const http = openHttpClient({ tls: await tlsOf(t, own) });
  t.after(() => http.close());
  t.after(() => listener.close().then(() => gate.destroyAll()));
  const options = { clusterId: "c", http, clock: systemClock, timeoutMs: 60_000 };
  const exchange = new Exchange({ ...options, onReport: async () => undefined });
  await exchange.refresh([[listener.url]]);
  return handshakeFindings("m2", "m1", exchange.outcomeOf([listener.url], 0))[0]?.problem ?? "";
}

test("handshake: a peer's clock is a month behind or ahead → the clock is named", async (t) => {
  const file = newSecretFile();
  for (const days of [-30, 30]) {
    const problem = await problemAt(t, file, await tlsOf(t, file, days));
    assert.equal(problem, "its clock differs from that of m1 by 30 days");
  }
});

test("handshake: a peer has missed a rotation → the secrets are named, whichever side refuses", async (t) => {
  const [old, fresh] = [newSecretFile(), newSecretFile()];
  const rotating = { ...fresh, previous: old.current };
  for (const own of [fresh, rotating]) {
    const problem = await problemAt(t, own, await tlsOf(t, old));
    assert.ok(problem.endsWith(`secrets ${old.current.id} and ${fresh.current.id}`), problem);
  }
  assert.equal(await problemAt(t, rotating, await tlsOf(t, { ...old, next: fresh.current })), "");
});
