import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { EventEmitter } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { ClientCertificates, TlsMaterial } from "#host";
import { Authority, newSecretFile } from "#host/pki";
import { relationsOf } from "#runbook";
import { RecordingLogger } from "../../../../test/support/fixtures/peer.ts";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { clientCertificateFindings, ownCertificateFindings } from "./certificate-findings.ts";

const DAY_MS = 86_400_000;
const START_MS = Date.UTC(2030, 0, 1);
const authority = new Authority(newSecretFile(), "client");

/** It is valid from a week before the start. */
function issue(name: string, days: number) {
  const spec = { kind: "issued", name, purposes: ["client"], nowMs: START_MS } as const;
  return authority.issue({ ...spec, validForMs: days * DAY_MS });
}

test("clientCertificateFindings: a month before a yearly certificate expires, and a week before a monthly one", () => {
  const certificates = new ClientCertificates();
  const connect = (name: string, days: number): EventEmitter => {
    const socket = Object.assign(new EventEmitter(), { remoteAddress: "::1", destroyed: false });
    certificates.add(socket, new X509Certificate(issue(name, days).cert));
    return socket;
  };
  const problemOn = (day: number): string =>
    clientCertificateFindings("m1", certificates, START_MS + day * DAY_MS, true)
      .map(({ problem }) => problem)
      .join();
  connect("hourly", -6.9);
  connect("three days", -4);
  connect("yearly", 365);
  connect("yearly", 365);
  const monthly = connect("monthly", 30);
  assert.equal(problemOn(22), "");
  assert.match(problemOn(24), /client expires on 2030-01-31 00:00 UTC: "monthly" at ::1$/);
  assert.match(problemOn(336), /^2 connected .* expired on .*: "monthly" at ::1, "yearly" at ::1$/);
  monthly.emit("close");
  assert.equal(problemOn(334), "");
  assert.equal(certificates.firstExpiryMs, START_MS + 365 * DAY_MS);
});

test("ownCertificateFindings: a month before it expires → a finding that names the file", async () => {
  const directory = temporaryDirectory("own");
  const files = { certFile: join(directory, "cert.pem"), keyFile: join(directory, "key.pem") };
  const { cert, key } = issue("m1", 365);
  writeFileSync(files.certFile, cert);
  writeFileSync(files.keyFile, key);
  const tls = await TlsMaterial.load(files, new RecordingLogger());
  assert.deepEqual(ownCertificateFindings("m1", tls, START_MS + 334 * DAY_MS), []);
  const [finding] = ownCertificateFindings("m1", tls, START_MS + 336 * DAY_MS);
  assert.equal(finding?.state, "certificate-expiring");
  assert.match(finding.problem, /cert\.pem expires on 2031-01-01/);

  const explained = (day: number, isForPeers: boolean) =>
    relationsOf(ownCertificateFindings("m1", tls, START_MS + day * DAY_MS, isForPeers)[0]).explains;
  assert.ok(explained(366, true)?.includes("partition"), "it is the cause, not the network");
  assert.deepEqual([explained(336, true), explained(366, false)], [undefined, undefined]);
});
