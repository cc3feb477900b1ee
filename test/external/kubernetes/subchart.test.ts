/** The chart inside a parent chart, with authentication, and as an upgrade. Without a cluster. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { parse, parseAllDocuments, stringify } from "yaml";
import { CHART } from "../../../tools/generate/chart.ts";
import { ROOT, run, temporaryDirectory } from "../../support/harness/process.ts";
import { PREVIOUS, skipWithoutRelease } from "../../support/harness/release.ts";
import { releasedChart, writeParentChart } from "./parent-chart.ts";
import type { Container } from "./pod-command.ts";

const skip =
  spawnSync("helm", ["version"]).status !== 0 && "needs helm (conda-forge's kubernetes-helm)";
const OURS = join(ROOT, CHART);
const APP = { prefixes: ["/app/"] };

interface Resource {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly data?: Record<string, string>;
  readonly spec?: {
    readonly template?: { readonly spec: { readonly containers: readonly Container[] } };
  };
}

function template(chart: string, values: object, release = "shop", ...flags: string[]) {
  const args = ["template", release, chart, "--namespace=prod", "--values=-", ...flags];
  return run("helm", args, { input: stringify(values) });
}

/** By "KIND NAME". */
async function render(chart: string, values: object, release?: string, ...flags: string[]) {
  const { code, stdout, stderr } = await template(chart, values, release, ...flags);
  assert.equal(code, 0, stderr);
  const resources = parseAllDocuments(stdout).map((document) => document.toJS() as Resource);
  return new Map(resources.map((each) => [`${each.kind} ${each.metadata.name}`, each]));
}

describe("subchart", { skip }, () => {
  test("subchart: the parent of the manual → its pod gets the URL and the Secret that exist", async () => {
    const parent = writeParentChart(temporaryDirectory("parent"));
    const { code, stderr } = await run("helm", ["dependency", "update", "--skip-refresh", parent]);
    assert.equal(code, 0, stderr);
    const auth = { rootPassword: "one", users: { app: { password: "two" } } };
    const global = { imageRegistry: "elsewhere", storageClass: "other" };
    const all = await render(parent, { global, etcd: { auth, service: { name: "shop-etcd" } } });
    assert.deepEqual([...all.keys()].sort(), [
      "ConfigMap shop-holdfast-pods",
      "ConfigMap shop-holdfast-users",
      "Deployment shop",
      "PodDisruptionBudget shop-holdfast",
      "Secret shop-holdfast-passwords",
      "Service shop-etcd",
      "Service shop-holdfast-peers",
      "StatefulSet shop-holdfast",
    ]);
    assert.match(
      JSON.stringify(all.get("Deployment shop")),
      /"http:\/\/shop-etcd.prod.svc:2379".*"name":"shop-holdfast-passwords","key":"app-password"/,
    );
    assert.equal(all.get("Secret shop-holdfast-passwords")?.data?.["app-password"], btoa("two"));
    const { stdout } = await template(parent, { etcd: { enabled: false } });
    assert.equal(stdout.trim(), "");
    const bitnami = await template(parent, { etcd: { auth, replicaCount: 3 } });
    assert.match(bitnami.stderr, /replicaCount/);
  });

  test("subchart: other passwords and users → the same pods, so none restarts or shows one", async () => {
    const [first, second] = await Promise.all(
      [
        { rootPassword: "one" },
        { rootPassword: "two", users: { app: { ...APP, password: "three" }, removed: null } },
      ].map((auth) => render(OURS, { auth: { enabled: true, ...auth } })),
    );
    const set = "StatefulSet shop-holdfast";
    assert.deepEqual(second?.get(set), first?.get(set) ?? assert.fail());
    assert.deepEqual(second?.get("ConfigMap shop-holdfast-users")?.data, {
      "users.json": '{"app":["/app/"]}',
      "apply-users.ts": readFileSync(join(OURS, "files/apply-users.ts"), "utf8"),
    });
  });

  test("subchart: an existing Secret → the pods mount it, and the chart renders none", async () => {
    const auth = { enabled: true, existingSecret: "ours", users: { app: APP } };
    const all = await render(OURS, { auth });
    assert.doesNotMatch([...all.keys()].join(), /Secret/);
    assert.match(JSON.stringify(all.get("StatefulSet shop-holdfast")), /"secret":\{"name":"ours"/);
  });

  test("subchart: the users container → ready only with authentication on, even if a change keeps failing", async () => {
    const all = await render(OURS, { auth: { enabled: true, existingSecret: "ours" } });
    const pod = all.get("StatefulSet shop-holdfast")?.spec?.template?.spec;
    const script = pod?.containers[1]?.command?.at(-1) ?? assert.fail();
    // Twelve rounds: "x" is a run of apply-users.ts, and "+" or "-" the pod's readiness.
    for (const [exitCode, expected] of [
      [0, `x${"+".repeat(12)}`],
      [1, "x-".repeat(12)],
      [3, `x${"+".repeat(12)}`],
      [4, "x-".repeat(9) + "x+".repeat(3)],
    ] as const) {
      const root = temporaryDirectory("users");
      const programs = {
        readlink: "echo version",
        node: `printf x; exit ${exitCode}`,
        sleep: `[ -e ${root}/ready ] && printf + || printf %s -
          echo >>${root}/rounds; [ $(wc -l <${root}/rounds) -lt 12 ] || kill $PPID`,
      };
      for (const [name, text] of Object.entries(programs)) {
        writeFileSync(join(root, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
      }
      const command = ["sh", "-c", script.replaceAll("/status/", `${root}/`)];
      const { code, stdout } = await run("env", [`PATH=${root}:/bin:/usr/bin`, ...command]);
      assert.deepEqual([code, stdout], [0, expected], `exit code ${exitCode}`);
    }
  });

  test("subchart: a blank storage class, as in Milvus's values → the default class", async () => {
    const all = await render(OURS, { storage: { className: null } });
    assert.deepEqual(all, await render(OURS, {}));
  });

  test("subchart: service.name → the members' certificates have that name", async () => {
    const all = await render(OURS, { service: { name: "etcd" } });
    const set = JSON.stringify(all.get("StatefulSet shop-holdfast"));
    assert.match(set, /--tls-san=etcd,etcd\.\$\(POD_NAMESPACE\),/);
  });

  test("subchart: the longest release names → names that fit, and differ", async () => {
    const names = [];
    for (const last of ["a", "b"]) {
      const all = await render(OURS, {}, "r".repeat(52) + last);
      names.push([...all.values()].find(({ kind }) => kind === "StatefulSet")?.metadata.name);
    }
    assert.match(names.join(), /^r{43}-\w{8},r{43}-\w{8}$/);
    assert.notEqual(names[0], names[1]);
  });

  test("subchart: wrong values → an error that names them, and shows no password", async () => {
    const on = { enabled: true, rootPassword: "hidden" };
    const cases: [object, RegExp][] = [
      [{ rootPassword: "hidden" }, /auth.rootPassword is set, but authentication is off/],
      [{ users: { app: APP } }, /auth.users is set, but/],
      [{ enabled: true }, /would change every time; set auth.existingSecret or auth.rootPassword/],
      [{ ...on, users: { app: APP } }, /or auth.users.app.password/],
      [{ ...on, existingSecret: "ours" }, /auth.rootPassword or auth.existingSecret, not both/],
      [{ ...on, rootPassword: "hidden\n" }, /auth.rootPassword must be one line/],
      [{ ...on, rootPassword: `hidden${"é".repeat(34)}` }, /at most 72 bytes/],
      [{ ...on, rootPassword: 1234 }, /rootPassword/],
      [{ ...on, users: { root: APP } }, /set auth.rootPassword instead/],
      [{ ...on, users: { "a:b": APP } }, /has the name "a:b"/],
      [{ ...on, users: { app: { password: "hidden" } } }, /prefixes/],
      [{ ...on, users: { app: { prefixes: [""] } } }, /prefixes/],
      [{ rbac: { create: true } }, /rbac/],
    ];
    const others: [object, RegExp][] = [
      [{ auth: on, extraArgs: ["--auth-token=simple"] }, /--auth-token, which the chart sets/],
      [{ service: { name: "shop-holdfast-peers" } }, /is the headless Service/],
      [{ service: { port: 2379 } }, /port/],
    ];
    for (const [values, message] of [
      ...cases.map(([auth, text]) => [{ auth }, text] as const),
      ...others,
    ]) {
      const { code, stderr } = await template(OURS, values);
      assert.equal(code, 1, JSON.stringify(values));
      assert.match(stderr, message);
      assert.doesNotMatch(stderr, /hidden/);
    }
  });

  test("subchart: no TLS → a plain peer port, unless extraArgs says otherwise", async () => {
    const isPlain = async (...extraArgs: string[]) =>
      JSON.stringify([...(await render(OURS, { tls: { enabled: false }, extraArgs }))]).includes(
        "=http://0.0.0.0:2380",
      );
    assert.equal(await isPlain(), true);
    assert.equal(await isPlain("--peer-auto-tls"), false);
    assert.equal(await isPlain("--listen-peer-urls=http://[::]:2380"), false);
  });

  test("subchart: the values of the previous release → the same objects as then", {
    skip: skipWithoutRelease(PREVIOUS),
  }, async () => {
    const released = releasedChart(PREVIOUS);
    // `helm upgrade --reuse-values` uses the old chart's defaults, without the new values.
    const defaults = parse(readFileSync(join(released, "values.yaml"), "utf8")) as object;
    const comparable = async (chart: string, values): Promise<string> => {
      const all = await render(
        chart,
        { ...values, image: { tag: "same" } },
        "shop",
        "--is-upgrade",
      );
      // Without TLS, a new host must be told that a plain peer port is meant.
      const text = JSON.stringify([...all]).replace(
        '"--listen-peer-urls=http://0.0.0.0:2380",',
        "",
      );
      return text.replace('"--auto-compaction-mode=space",', "");
    };
    for (const values of [
      {},
      { tls: { enabled: false }, replicas: 5, extraArgs: ["--auth-token=simple"] },
      { tls: { serverSecret: "a", peerSecret: "b" }, podAnnotations: { a: "b" } },
      { tls: { clusterSecret: "c", transition: true }, fullnameOverride: "etcd" },
      { backup: { bucket: "s3://b/p", restore: true, identitySecret: "i" } },
      { podMonitor: { enabled: true }, backup: { claimName: "backups" } },
    ]) {
      assert.equal(await comparable(OURS, values), await comparable(released, values));
    }
    assert.equal(await comparable(OURS, defaults), await comparable(released, {}));
  });
});
