/** A fleet that is set up as the manual says, with other projects' clients. Long suite only. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { hostNetwork } from "../../support/harness/hosts.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { namespacesMissing } from "../../support/harness/network.ts";
import { startTlsFleet } from "../../support/harness/tls-fleet.ts";

const ENDPOINTS = "https://10.0.0.1:2379,https://10.0.0.2:2379,https://10.0.0.3:2379";

const PYTHON = `
import etcd3
client = etcd3.client("10.0.0.2", 2379, ca_cert="python/ca.pem", cert_cert="python/cert.pem",
                      cert_key="python/key.pem", timeout=30)
client.put("from", "python")
print(client.get("greeting")[0].decode())`;

const API_SERVER = `kube-apiserver --etcd-servers ${ENDPOINTS} --etcd-cafile kube/ca.pem \
  --etcd-certfile kube/cert.pem --etcd-keyfile kube/key.pem --cert-dir serving \
  --advertise-address 10.0.0.10 --token-auth-file tokens --service-cluster-ip-range 10.96.0.0/24 \
  --service-account-key-file account.key --service-account-signing-key-file account.key \
  --service-account-issuer https://localhost`;
const CURL = "curl -fsSk -H 'Authorization: Bearer token' https://127.0.0.1:6443";

function whySkipped(): string | false {
  if (SKIP_UNLESS_LONG) return SKIP_UNLESS_LONG;
  const check = "which etcdctl kube-apiserver && /usr/bin/python3 -c 'import etcd3'";
  if (spawnSync("sh", ["-c", check]).status === 0) return namespacesMissing();
  return "needs etcdctl, kube-apiserver and python3-etcd3";
}

test("cluster secret: one command on each of three hosts → etcdctl, Python and kube-apiserver connect with issued files", {
  skip: whySkipped(),
}, async (t) => {
  const boot = await hostNetwork(t);
  const fleet = await startTlsFleet(boot);
  const host = await boot(10);
  await fleet.equip(host);
  await host.sh(`for name in admin python kube; do
      holdfast pki client $name --cluster-secret-file cluster.secret --out $name
    done
    rm cluster.secret`);
  const stranger = `etcdctl --endpoints ${ENDPOINTS} --cacert admin/ca.pem`;
  const etcdctl = `${stranger} --cert admin/cert.pem --key admin/key.pem --command-timeout 30s`;

  assert.equal(await host.sh(`${etcdctl} put greeting hello`), "OK");
  const members = await host.sh(`${etcdctl} member list`);
  assert.equal(members.match(/started, \w+, https:\S+:2380, https:\S+:2379/g)?.length, 3, members);
  assert.notEqual((await host.try(`${stranger} get greeting`)).code, 0);

  assert.equal(await host.sh("/usr/bin/python3 -", PYTHON), "hello");
  assert.equal(await host.sh(`${etcdctl} get from --print-value-only`), "python");

  await host.sh("openssl genrsa -out account.key 2048; echo token,admin,1,system:masters >tokens");
  await host.start("apiserver", API_SERVER);
  await host.until(`tail -n 5 apiserver.log; ${CURL}/readyz`);
  await host.sh(
    `${CURL}/api/v1/namespaces -H 'Content-Type: application/json' -d '{"metadata":{"name":"prod"}}'`,
  );
  const key = "/registry/namespaces/prod";
  assert.equal(await host.sh(`${etcdctl} get ${key} --keys-only`), key);

  // The JSON gateway, as Patroni uses it: the certificate opens the port, and a password logs in.
  await host.sh(`${etcdctl} user add root:password; ${etcdctl} user add admin:password
    ${etcdctl} role add root
    for user in root admin; do ${etcdctl} user grant-role $user root; done
    ${etcdctl} auth enable`);
  const post = (path: string, body: object, token = "") =>
    host.sh(`curl -sS --cacert admin/ca.pem --cert admin/cert.pem --key admin/key.pem \
      -H 'Authorization: ${token}' https://10.0.0.1:2379/v3/${path} -d '${JSON.stringify(body)}'`);
  const { token } = JSON.parse(
    await post("auth/authenticate", { name: "root", password: "password" }),
  );
  assert.match(await post("kv/range", { key: btoa("greeting") }), /user name is empty/);
  assert.match(await post("kv/range", { key: btoa("greeting") }, token), /"count":"1"/);
});
