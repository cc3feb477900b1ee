import assert from "node:assert/strict";
import { test } from "node:test";
import { identityOfPeer } from "./net.ts";

test("a peer is named by its certificate, else by its address without the port", () => {
  const identityOf = (address: string, certificateCommonName = "") =>
    identityOfPeer({ address, certificateCommonName, isTls: true });
  assert.equal(identityOf("10.0.0.1:40000", "apiserver"), "apiserver");
  assert.equal(identityOf("10.0.0.1:40000"), "10.0.0.1");
  assert.equal(identityOf("[fd00::1]:40000"), "[fd00::1]");
  assert.equal(identityOf("unix"), "unix");
});
