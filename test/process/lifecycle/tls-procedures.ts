/** The manual's procedures for certificates and the cluster secret, for steps.ts. */
import { has } from "./features.ts";
import { command } from "./manual.ts";
import type { Site } from "./site.ts";

const PKI = "--cluster-secret-file secret";

/** Revokes a client that `host` has just served, in the operator's files only. */
export async function revoke(site: Site, host: number): Promise<void> {
  const name = `former-${site.revoked.length}`;
  await site.issue(name);
  const files = `ETCDCTL_CERT=${name}/cert.pem ETCDCTL_KEY=${name}/key.pem`;
  await site.sh(`${files} ${site.endpoints([host])} holdfast ctl get /probe`);
  const own = { "cluster.secret": "secret", "app-tls": name };
  const bySecret = command("tls.md: Clients", "pki revoke", own);
  await site.sh(has(site, "secret") ? bySecret : `ca revoke ${name}`);
  site.revoked.push(name);
}

/** Takes one step of a rotation in the operator's file. */
export async function rotate(site: Site): Promise<string> {
  const flags = `${PKI} --hosts ${site.url(site.hosts[0]!, 2380)}`;
  await site.until(`holdfast pki status ${flags}`);
  return await site.retry(`holdfast pki rotate ${flags}`, /client/);
}

/** The application is restarted only if a tool asks for that. */
export async function rotateSecret(site: Site): Promise<void> {
  await rotate(site);
  await finishRotation(site);
}

export async function finishRotation(site: Site): Promise<void> {
  await site.sh("host distribute");
  let said = await rotate(site);
  await site.sh("host distribute");
  await site.application.pause();
  for (const name of ["root", "app"]) said += await site.issue(name);
  await site.sh("chown -R nobody app");
  await site.reconnectApplication({ isRestart: /restart/i.test(said) });
  for (const host of site.servers) {
    for (const name of ["root", "app"]) {
      const files = `ETCDCTL_CERT=${name}/cert.pem ETCDCTL_KEY=${name}/key.pem`;
      await site.until(`${files} ${site.endpoints([host])} holdfast ctl get /probe`);
    }
  }
  await rotate(site);
  await site.sh("host distribute");
}

export async function rotateCa(site: Site): Promise<void> {
  await site.sh("ca init && cat ca/cert.pem >>trusted.pem", "host distribute");
  await site.setUpClients();
  await site.sh(
    "ca issue member",
    "host distribute",
    "cp ca/cert.pem trusted.pem",
    "host distribute",
  );
}

/** Moves to the cluster secret, or from it to `tls`. */
export async function changeTls(site: Site, tls: string | undefined): Promise<void> {
  const others = site.features.filter((name) => name !== site.tls);
  const withTls = (name: string | undefined) => (name === undefined ? others : [...others, name]);
  const old = tls === "secret" ? site.tls : tls;
  site.features = withTls(old);
  await site.restartAll("--cluster-secret-file=etc/secret --tls-transition");
  site.clientTls = tls;
  site.revoked = [];
  await site.setUpClients();
  if (tls === undefined) await site.until("holdfast ctl member list | grep -c https | grep -qx 0");
  site.features = withTls(tls);
  await site.restartAll();
}
