/** The parent chart and commands of the subchart page, under a real kubelet. Long suite only. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import { HOLDFAST_VERSION } from "../../../src/programs/server/config/versions.ts";
import { commandsUnder } from "../../support/harness/pages.ts";
import { SMALL, startKubernetes } from "./chart-cluster.ts";
import { builtImage } from "./images.ts";
import { importImage, whyNoNode } from "./node.ts";
import { SUBCHART_PAGE, writeParentChart } from "./parent-chart.ts";

const STRANGER = /user name is empty/;
const GIVEN = { root: 'root\'s $(new) "password"', report: "report-password-1" };

function page(heading: string): string {
  return commandsUnder(SUBCHART_PAGE, heading);
}

test("subchart page: a parent chart under a real kubelet", { skip: whyNoNode() }, async (t) => {
  const { node, step } = await startKubernetes(t);

  /** Changes the parent's own values, so that the page's commands need no more options. */
  const setValues = async (values: object): Promise<void> => {
    const { etcd } = parse(await node.sh("cat page-values.yaml")) as { etcd: object };
    const all = { etcd: { ...etcd, antiAffinity: "preferred", resources: SMALL, ...values } };
    await node.sh("cat >shop/values.yaml", JSON.stringify(all));
  };
  const secrets = async (): Promise<Record<string, string>> => {
    const json = await node.sh("kubectl get secret --field-selector type=Opaque -o json");
    const { items } = JSON.parse(json) as { items: { data: Record<string, string> }[] };
    const entries = items.flatMap(({ data }) => Object.entries(data));
    return Object.fromEntries(entries.map(([key, value]) => [key, atob(value)]));
  };
  const pods = (): Promise<string> =>
    node.sh(`kubectl get pod -l app.kubernetes.io/name=shop-holdfast \
      -o 'jsonpath={.items[*].metadata.uid} {.items[*].status.containerStatuses[*].restartCount}'`);
  /** The kubelet updates a pod's volumes once a minute, and whenever the pod changes. */
  const UPDATE_VOLUMES = "kubectl annotate pod --all --overwrite now=$(date +%s) >/dev/null";
  let tlsFlags = "";
  const url = (pod: number): string =>
    `http${tlsFlags && "s"}://$(kubectl get pod shop-holdfast-${pod} -o 'jsonpath={.status.podIP}'):2379`;
  const ctl = (args: string, pod = 0): string =>
    `holdfast ctl --command-timeout 30s --endpoints ${url(pod)} ${tlsFlags} ${args}`;
  const as = (user: string, password = ""): string =>
    `--user '${user}:${password.replaceAll("'", `'\\''`)}'`;
  const refuses = async (command: string, reason: RegExp): Promise<void> =>
    assert.match((await node.try(command)).stderr, reason);

  const app = { prefixes: ["/app/"] };
  const withTls = { tls: { enabled: true } };
  let first: Record<string, string> = {};

  await step("one install with --wait and no Secret → TLS, users and prefixes", async () => {
    await importImage(node, builtImage(`registry.example.com/holdfast:${HOLDFAST_VERSION}`));
    writeParentChart(node.directory);
    await node.sh("cp shop/values.yaml page-values.yaml");
    await setValues(withTls);
    await node.sh(page("Install"));
    first = await secrets();
    const keys = ["app-password", "cluster.secret", "mode", "root-password", "token.key"];
    assert.deepEqual(Object.keys(first).sort(), keys);

    await node.sh(
      "umask 077; cat >shop.secret; holdfast pki client stranger --cluster-secret-file shop.secret --out tls",
      first["cluster.secret"],
    );
    tlsFlags = "--cacert tls/ca.pem --cert tls/cert.pem --key tls/key.pem";
    const asApp = as("app", first["app-password"]);
    assert.equal(await node.sh(ctl(`${asApp} get /app/started --print-value-only`, 1)), "yes");
    await refuses(ctl(`${asApp} put /other x`), /permission denied/);
    await refuses(ctl("get /app/started", 2), /permission denied/);
    await node.sh(ctl(`${as("root", first["root-password"])} put /other kept`));
    await node.sh(
      `curl -fsS $(echo ${url(0)} | sed 's/https/http/; s/2379/2381/')/metrics >/dev/null`,
    );
  });

  await step(
    "an upgrade that restarts the pods → the same secrets, and a token stays valid",
    async () => {
      const login = JSON.stringify({ name: "app", password: first["app-password"] });
      const curl = "curl -fsS --cacert tls/ca.pem --cert tls/cert.pem --key tls/key.pem";
      const answer = await node.sh(`${curl} -d @- ${url(0)}/v3/auth/authenticate`, login);
      const { token } = JSON.parse(answer) as { token: string };
      const before = await pods();
      await setValues({ ...withTls, podAnnotations: { changed: "yes" } });
      await node.sh(`${page("Install")}kubectl rollout status statefulset/shop-holdfast`);
      assert.notEqual(await pods(), before);
      assert.deepEqual(await secrets(), first);
      for (const pod of [0, 1, 2])
        await node.sh(ctl(`--auth-jwt-token ${token} get /app/started`, pod));
    },
  );

  await step(
    "a new root password and a new user, then a rollback → applied without a restart",
    async () => {
      const before = await pods();
      const report = { prefixes: ["/report/"], password: GIVEN.report };
      const auth = { enabled: true, rootPassword: GIVEN.root, users: { app, report } };
      await setValues({ ...withTls, podAnnotations: { changed: "yes" }, auth });
      await node.sh(page("Install"));
      await node.until(
        `${UPDATE_VOLUMES}; ${ctl(`${as("report", GIVEN.report)} put /report/a b`)}`,
      );
      await node.until(ctl(`${as("root", GIVEN.root)} user list`));
      assert.equal((await secrets())["app-password"], first["app-password"]);

      await node.sh("helm rollback shop --wait");
      const users = ctl(`${as("root", first["root-password"])} user list`);
      await node.until(`${UPDATE_VOLUMES}; [ "$(${users} | xargs)" = "app root" ]`);
      assert.deepEqual(await secrets(), first);
      assert.equal(await pods(), before);
      const logs = await node.sh("cat /var/log/pods/default_shop-holdfast-*/*/*.log");
      assert.match(logs, /ctl user passwd root/);
      for (const password of [first["root-password"], first["app-password"], GIVEN.report]) {
        assert.ok(password !== undefined && !logs.includes(password));
      }
    },
  );

  await step("uninstall and install → the same data and secrets", async () => {
    // Helm 4's --wait can end before it has seen the resources, and then fails because they exist.
    await node.sh(`helm uninstall shop --cascade foreground
      kubectl wait --for=delete --timeout 5m statefulset/shop-holdfast deployment/shop`);
    await setValues(withTls);
    await node.sh(page("Install"));
    assert.deepEqual(await secrets(), first);
    const get = `${as("root", first["root-password"])} get /other --print-value-only`;
    assert.equal(await node.sh(ctl(get)), "kept");
    await node.sh(page("Uninstall"));
    assert.deepEqual(await secrets(), {});
  });

  await step("TLS off, in a namespace that Helm creates → the password decides", async () => {
    tlsFlags = "";
    await setValues({ replicas: 1, service: { name: "shop-etcd" } });
    await node.sh(`helm install shop ./shop --wait --namespace plain --create-namespace
      kubectl config set-context --current --namespace plain
      kubectl get service shop-etcd`);
    const generated = await secrets();
    assert.deepEqual(Object.keys(generated).sort(), [
      "app-password",
      "mode",
      "root-password",
      "token.key",
    ]);
    await node.sh(ctl(`${as("app", generated["app-password"])} get /app/started`));
    await refuses(ctl("put /app/started no"), STRANGER);
    await node.sh(page("Uninstall"));
  });

  await step("helm template, with the Secrets that the page creates", async () => {
    const auth = { enabled: true, existingSecret: "shop-passwords", users: { app } };
    await setValues({ ...withTls, replicas: 1, auth });
    await node.sh(page("With `helm template` or Argo CD"));
    await node.sh(`helm template shop ./shop --namespace plain | kubectl apply -f -
      kubectl rollout status statefulset/shop-holdfast
      kubectl rollout status deployment/shop`);
  });
});
