import assert from "node:assert/strict";
import { test } from "node:test";
import type { PeerInfo } from "#io";
import type { MemberAuth } from "#member";
import { AccessControl } from "./access.ts";

function identityOf(
  peer: Omit<PeerInfo, "isTls">,
  token?: string,
  isEnabled = true,
  identity = "",
): string {
  const userOf = (given: string) => (given === "valid" ? "alice" : undefined);
  const access = new AccessControl({ store: { isEnabled }, userOf } as MemberAuth, true);
  const metadata = (name: string) => (name === "token" ? token : undefined);
  return access.identityOf({ peer: { ...peer, isTls: false }, metadata, identity });
}

test("identity: the user, else the certificate's name, else the address without its port", () => {
  const certified = { address: "10.0.0.1:40000", certificateCommonName: "apiserver" };
  assert.equal(identityOf(certified, "valid"), "alice");
  assert.equal(identityOf(certified), "apiserver");
});

test("identity: a token that is not verified changes nothing", () => {
  assert.equal(identityOf({ address: "10.0.0.1:40000" }, "made-up"), "10.0.0.1");
  assert.equal(identityOf({ address: "10.0.0.1:40000" }, "valid", false), "10.0.0.1");
});

test("identity: a name from the gateway or a lock call holds, unless a token names a user", () => {
  const peer = { address: "10.0.0.1:40000" };
  assert.equal(identityOf(peer, undefined, true, "apiserver"), "apiserver");
  assert.equal(identityOf(peer, "valid", true, "apiserver"), "alice");
});
