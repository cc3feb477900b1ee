import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { fakeLogger } from "#fakes";
import { hostDisk } from "#host";
import { newSecretFile, type SecretFile } from "#host/pki";
import { OwnRevocations, type RevokingParts, SharedRevocations } from "./revocations.ts";

const FILE = newSecretFile();
const REVOKING = { ...FILE, revokedNames: new Map([["app", 1]]) };

function hostWith(file: SecretFile, crl: string[] = []) {
  const clientTls = {
    revokedSerials: new Set(crl),
    also: [] as string[],
    alsoRevoke: (serials: ReadonlySet<string>) => void (clientTls.also = [...serials]),
  };
  return { name: "m1", secret: { file, learned: [] }, clientTls, peerTls: undefined };
}

function opener(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), "revocations-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const [path, logger] = [join(directory, "revocations.json"), fakeLogger()];
  return {
    path,
    open: (parts: RevokingParts) =>
      SharedRevocations.open({ ...parts, path, disk: hostDisk, logger }),
  };
}

async function learn(
  shared: SharedRevocations,
  from: RevokingParts | SharedRevocations,
  url = "http://h1",
): Promise<void> {
  const { digest, lists } = ("published" in from ? from : new OwnRevocations(from)).published;
  await shared.learn(digest, { peerUrls: [url], get: async () => JSON.stringify(lists) });
  await shared.saved();
}

test("revocations: another host's are enforced, also after a restart, until it has lifted them", async (t) => {
  const { open } = opener(t);
  await learn(await open(hostWith(FILE)), hostWith(REVOKING, ["2a"]));
  const restarted = hostWith(FILE);
  const shared = await open(restarted);
  assert.deepEqual(restarted.clientTls.also, ["2a"]);
  assert.deepEqual(restarted.secret.learned, [
    {
      secretIds: [FILE.current.id],
      revokedSerials: new Set(),
      revokedNames: REVOKING.revokedNames,
    },
  ]);
  assert.deepEqual(
    shared.findings(false).map(({ state, parameters }) => [state, parameters]),
    ["--cluster-secret-file", "--client-crl-file"].map((file) => [
      "revocations-missing",
      { file, count: 1, hosts: ["m1"], revoked: [] },
    ]),
  );
  await learn(shared, hostWith(FILE));
  assert.deepEqual(
    [restarted.secret.learned, restarted.clientTls.also, shared.findings(false)],
    [[], [], []],
  );
});

test("revocations: their host has left → they stay, and reach new hosts, until this host's file has them", async (t) => {
  const own = hostWith(FILE);
  const shared = await opener(t).open(own);
  await learn(shared, hostWith(REVOKING));
  shared.setHosts([["http://h2"]]);
  assert.equal(own.secret.learned.length, 1);
  const joined = await opener(t).open(hostWith(FILE));
  await learn(joined, shared, "http://h2");
  assert.match(joined.findings(true)[0]?.problem ?? "", /lacks 1 revocation of m1 \(app\)/);
  own.secret.file = REVOKING;
  shared.setHosts([["http://h2"]]);
  await shared.saved();
  assert.deepEqual([own.secret.learned, shared.findings(false)], [[], []]);
});

test("revocations: the saved file is corrupt → the member starts, and learns them again", async (t) => {
  const { path, open } = opener(t);
  writeFileSync(path, "{");
  const own = hostWith(FILE);
  await learn(await open(own), hostWith(REVOKING));
  assert.equal(own.secret.learned.length, 1);
});

test("revocations: two hosts have the same name → one's empty list does not replace the other's", async (t) => {
  const own = hostWith(FILE);
  const shared = await opener(t).open(own);
  await learn(shared, hostWith(REVOKING));
  await learn(shared, hostWith(FILE), "http://h3");
  assert.equal(own.secret.learned.length, 1);
});

test("revocations: a member says what a standby's files lack, until they have it", async (t) => {
  const shared = await opener(t).open(hostWith(REVOKING, ["2a"]));
  const lacking = () =>
    shared.findingsOf("h1", ["http://h1"], true).map((one) => [one.member, one.parameters?.file]);
  await learn(shared, hostWith(FILE));
  assert.deepEqual(lacking(), [
    ["h1", "--cluster-secret-file"],
    ["h1", "--client-crl-file"],
  ]);
  await learn(shared, hostWith(REVOKING));
  assert.deepEqual(lacking(), [["h1", "--client-crl-file"]]);
  await learn(shared, hostWith(REVOKING, ["2a"]));
  assert.deepEqual(lacking(), []);
});

test("revocations: two files each lack one of the other's → the advice is not to copy one", async (t) => {
  const shared = await opener(t).open(hostWith(FILE, ["2a"]));
  await learn(shared, hostWith(FILE, ["2a", "2b"]));
  assert.match(shared.findings(true)[0]?.action ?? "", /^copy the file from/);
  await learn(shared, hostWith(FILE, ["2b"]));
  assert.match(
    shared.findings(true)[0]?.action ?? "",
    /revoke the missing certificates in this file/,
  );
});

test("revocations: taken out of this host's files while their sender is silent → lifted, until it says otherwise", async (t) => {
  const { open } = opener(t);
  const sender = hostWith(REVOKING, ["2a", "2b"]);
  await learn(await open(hostWith(REVOKING, ["2a"])), sender);
  const own = hostWith(FILE);
  const shared = await open(own);
  const lacked = () => shared.findings(true).flatMap((one) => one.parameters?.revoked);
  shared.endRound(true);
  assert.deepEqual([own.clientTls.also, lacked()], [["2b"], ["2b"]]);
  await learn(shared, sender);
  shared.endRound(true);
  await shared.saved();
  assert.deepEqual(lacked(), ["app", "2a", "2b"]);
});

test("revocations: no leader for two rounds → the others' lists apply to clients, but not to peers", async (t) => {
  const withPeers = (crl: string[]) => ({
    ...hostWith(FILE, crl),
    peerTls: hostWith(FILE, crl).clientTls,
  });
  const own = withPeers([]);
  const shared = await opener(t).open(own);
  await learn(shared, withPeers(["2a"]));
  const refusedPeers = [true, false, false, true].map((hasLeader) => {
    shared.endRound(hasLeader);
    assert.deepEqual(own.clientTls.also, ["2a"]);
    return own.peerTls.also.join();
  });
  assert.deepEqual(refusedPeers, ["2a", "2a", "", "2a"]);
});

test("revocations: this host got an older file while their sender ran → they outlast the sender's restart", async (t) => {
  const { open } = opener(t);
  const sender = hostWith(REVOKING, ["2a"]);
  await learn(await open(hostWith(REVOKING, ["2a"])), sender);
  const own = hostWith(FILE);
  const shared = await open(own);
  await learn(shared, sender);
  shared.endRound(true);
  shared.endRound(true);
  await shared.saved();
  assert.deepEqual(own.clientTls.also, ["2a"]);
  assert.deepEqual(own.secret.learned[0].revokedNames, REVOKING.revokedNames);
});
