/** The chart in a running cluster, with helm's `lookup` answered by a stand-in API server. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { CHART } from "../../../tools/generate/chart.ts";
import { ROOT, run, temporaryDirectory } from "../../support/harness/process.ts";

const skip =
  spawnSync("helm", ["version"]).status !== 0 && "needs helm (conda-forge's kubernetes-helm)";

function resources(groupVersion: string, ...kinds: string[]): object {
  const rows = kinds.map((kind) => ({ kind, name: `${kind.toLowerCase()}s`, namespaced: true }));
  return { kind: "APIResourceList", groupVersion, resources: rows };
}

function group(name: string): object {
  const version = { groupVersion: `${name}/v1`, version: "v1" };
  return { name, versions: [version], preferredVersion: version };
}

/** The API's objects by path. `pods` has an R for each ready pod, and a dash for the others. */
function objectsOf(pods: string): Record<string, object> {
  const ready = pods.split("").map((state, ordinal): [string, object] => {
    const conditions = [{ type: "Ready", status: state === "R" ? "True" : "False" }];
    const pod = { apiVersion: "v1", kind: "Pod", status: { conditions } };
    return [`/api/v1/namespaces/default/pods/holdfast-${ordinal}`, pod];
  });
  const spec = { replicas: pods.length };
  const set = { apiVersion: "apps/v1", kind: "StatefulSet", spec };
  return {
    "/version": { major: "1", minor: "33", gitVersion: "v1.33.0" },
    "/api": { kind: "APIVersions", versions: ["v1"] },
    "/apis": { kind: "APIGroupList", groups: ["apps", "policy"].map(group) },
    "/api/v1": resources("v1", "ConfigMap", "PersistentVolumeClaim", "Pod", "Secret", "Service"),
    "/apis/policy/v1": resources("policy/v1", "PodDisruptionBudget"),
    "/apis/apps/v1": resources("apps/v1", "StatefulSet"),
    "/apis/apps/v1/namespaces/default/statefulsets/holdfast": set,
    ...Object.fromEntries(ready),
  };
}

/** What is left without a StatefulSet: the claims of `ordinals`. */
function leftovers(ordinals) {
  const names = [...ordinals.map((at) => `data-holdfast-${at}`), "data-holdfast-other-0", "7"];
  const listOf = (kind, items) => ({ apiVersion: "v1", kind: `${kind}List`, items });
  const core = "/api/v1/namespaces/default";
  return {
    ...objectsOf(""),
    "/apis/apps/v1/namespaces/default/statefulsets/holdfast": undefined,
    [`${core}/persistentvolumeclaims`]: listOf(
      "PersistentVolumeClaim",
      names.map((name) => ({ metadata: { name } })),
    ),
    [`${core}/secrets`]: listOf("Secret", []),
  };
}

/** Returns a function that renders the chart against a cluster with the given objects. */
async function renderer(t: TestContext) {
  let objects: Record<string, object> = {};
  const server = createServer(({ url = "" }, response) => {
    const found = objects[url.replace(/\?.*/, "")];
    response.writeHead(found ? 200 : 404, { "content-type": "application/json" });
    response.end(JSON.stringify(found ?? { kind: "Status", reason: "NotFound", code: 404 }));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  t.after(() => server.close());
  const directory = temporaryDirectory("kubeconfig");
  const config = join(directory, "config");
  writeFileSync(config, "", { mode: 0o600 });
  const api = `--kube-apiserver=http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return (present: Record<string, object>, ...args: string[]) => {
    objects = present;
    return run("helm", [
      ...["template", "holdfast", join(ROOT, CHART), ...args],
      ...["--dry-run=server", "--disable-openapi-validation", "--take-ownership"],
      ...[`--kubeconfig=${config}`, api],
    ]);
  };
}

test("chart: fewer replicas → refused unless most of the ready pods stay", { skip }, async (t) => {
  const render = await renderer(t);
  const cases = [
    ["RRR", 1, /stop 2 of the 3 ready voters.*holdfast-1, holdfast-2,/],
    ["RRRR", 2, /stop 2 of the 4 ready voters/],
    ["R-RRR", 3, /stop 2 of the 4 ready voters/],
    ["RRRRR", 3, /^$/],
    ["R--", 1, /^$/],
    ["---", 1, /^$/],
  ] as const;
  for (const [pods, replicas, complaint] of cases) {
    const { stderr } = await render(objectsOf(pods), `--set=replicas=${replicas}`);
    assert.match(stderr, complaint, pods);
  }
});

test("chart: new volumes for all replicas, beside older claims → refused", { skip }, async (t) => {
  const render = await renderer(t);
  for (const [ordinals, replicas, complaint] of [
    [[1, 2], 1, /beside the volumes of an earlier one \(data-holdfast-1, data-holdfast-2\)/],
    [[1, 2], 3, /^$/],
    [[0, 1, 2], 1, /^$/],
    [[], 1, /^$/],
  ]) {
    const { stderr } = await render(leftovers(ordinals), `--set=replicas=${replicas}`);
    assert.match(stderr, complaint);
  }
});
