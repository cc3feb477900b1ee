/** Gives a row's client its credentials. Its user is not root, nor the peers' common name. */
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { http } from "../../../test/support/harness/process.ts";
import type { Lab } from "../lab.ts";
import type { Access } from "../libraries/client.ts";
import type { Row } from "./rows.ts";

const LOGIN = { name: "app", password: "secret" };
const TOKEN_TTL_SECONDS = 4;
/** etcd looks for idle tokens once a second. */
const EXPIRY_MS = TOKEN_TTL_SECONDS * 1_000 + 1_500;

export function serverFlagsFor({ credentials }: Row): string[] {
  const ttl = credentials === "expired" ? [`--auth-token-ttl=${TOKEN_TTL_SECONDS}`] : [];
  return ["--bcrypt-cost=4", ...ttl];
}

export async function grantAccess(
  lab: Lab,
  { credentials, library }: Row,
): Promise<Omit<Access, "urls">> {
  if (credentials === "none") return {};
  const tls = lab.pki && { caFile: lab.pki.caFile, ...lab.pki.issue(LOGIN.name) };
  // The gateway takes no user from a certificate, and kube-apiserver runs without users.
  if (tls && (library === "gateway" || library === "kubernetes")) return { tls };
  for (const command of [
    `user add ${LOGIN.name}:${LOGIN.password}`,
    "role add writer",
    "role grant-permission writer readwrite a z",
    `user grant-role ${LOGIN.name} writer`,
  ]) {
    await lab.ctl(lab.members[0]!, command);
  }
  await lab.enableAuth();
  return tls ? { tls } : { login: LOGIN };
}

export async function logIn(url: string): Promise<string> {
  const { status, body } = await http(`${url}/v3/auth/authenticate`, "POST", JSON.stringify(LOGIN));
  assert.equal(status, 200, `logging in at ${url}: ${body}`);
  return (JSON.parse(body) as { token: string }).token;
}

/** Waits until the tokens that are idle from now on have expired, and checks that with one. */
export async function outlastTokens(url: string): Promise<void> {
  const headers = { authorization: await logIn(url) };
  await sleep(EXPIRY_MS);
  const body = JSON.stringify({ key: btoa("key") });
  const response = await fetch(`${url}/v3/kv/range`, { method: "POST", headers, body });
  assert.match(await response.text(), /invalid auth token/);
}
