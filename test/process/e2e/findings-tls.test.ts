/** Findings about TLS: each is raised by its cause, and cleared as it says. */
import { join } from "node:path";
import { test } from "node:test";
import { pki } from "../../support/fixtures/pki.ts";
import { proveEach } from "../../support/fixtures/proof.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { Operator } from "../../support/harness/operator.ts";
import { Pki } from "../../support/harness/pki.ts";
import { temporaryDirectory } from "../../support/harness/process.ts";
import { skipMinute, TIME_JUMP_ENV } from "../../support/harness/time-jump.ts";

test("findings: a member with certificate files", async (t) => {
  const authority = new Pki();
  const { certFile, keyFile } = authority.issue("member");
  const cluster = await ProcessCluster.start("holdfast", {
    members: 1,
    flags: ["--bcrypt-cost=4"],
  });
  t.after(() => cluster.dispose());
  const member = cluster.member(0);
  const operator = new Operator([member]);
  for (const line of ["user add root:pw", "user grant-role root root", "auth enable"]) {
    await operator.ctl(line);
  }
  operator.env = { ETCDCTL_USER: "root:pw" };
  const peerTls = [
    `--listen-peer-urls=${member.peerUrl.replace("http:", "https:")}`,
    ...[`--peer-cert-file=${certFile}`, `--peer-key-file=${keyFile}`],
  ];
  await proveEach(t, operator, {
    "m1 peer-port-open": {
      cause: () => member.restart(peerTls),
      says: /asks for no certificate.*--peer-trusted-ca-file/,
      remedy: () => member.restart([...peerTls, `--peer-trusted-ca-file=${authority.caFile}`]),
    },
    "m1 certificate-expiring": {
      cause: () => authority.issue("member", [], { days: 0 }),
      remedy: () => authority.issue("member"),
    },
  });
});

test("findings: two members move to the cluster secret", { skip: SKIP_UNLESS_LONG }, async (t) => {
  const directory = temporaryDirectory("secret");
  const secret = join(directory, "secret");
  await pki(["init", secret]);
  const cluster = await ProcessCluster.start("holdfast", { members: 2, env: TIME_JUMP_ENV });
  t.after(() => cluster.dispose());
  const [m1, m2] = cluster.members;
  const operator = new Operator(cluster.members);
  const both = [`--cluster-secret-file=${secret}`, "--tls-transition"];
  const secure = (url: string): string => url.replace("http:", "https:");
  await proveEach(t, operator, {
    "m1 tls-transition-hosts": {
      cause: () => m1.restart(both),
      says: /cannot reach m2 /,
      remedy: () => m2.restart(both),
    },
    "tls-transition-clients": {
      async remedy() {
        await pki(["client", "app", `--out=${directory}/app`, `--cluster-secret-file=${secret}`]);
        operator.endpoints = cluster.members.map(({ clientUrl }) => ({
          address: secure(clientUrl),
        }));
        operator.env = {
          ETCDCTL_CACERT: `${directory}/app/ca.pem`,
          ETCDCTL_CERT: `${directory}/app/cert.pem`,
          ETCDCTL_KEY: `${directory}/app/key.pem`,
        };
        for (const { server } of cluster.members) skipMinute(server);
      },
    },
    "tls-transition-done": {
      async remedy() {
        for (const member of cluster.members) {
          const [client, peer] = [secure(member.clientUrl), secure(member.peerUrl)];
          await member.restart([
            `--cluster-secret-file=${secret}`,
            ...[`--listen-client-urls=${client}`, `--advertise-client-urls=${client}`],
            ...[`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`],
          ]);
        }
      },
    },
  });
});
