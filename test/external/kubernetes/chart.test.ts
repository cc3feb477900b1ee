/** The Helm chart, as far as it can be checked without a cluster. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parseAllDocuments, stringify } from "yaml";
import { withAgentDefaults } from "../../../src/programs/server/agent/agent-flags.ts";
import { readCommandLine } from "../../../src/programs/server/config/command-line.ts";
import { resolveConfig } from "../../../src/programs/server/config/server-config.ts";
import { CHART, chartFiles, MANIFEST, renderManifest } from "../../../tools/generate/chart.ts";
import {
  type CommandResult,
  ROOT,
  run,
  temporaryDirectory,
} from "../../support/harness/process.ts";
import { PREVIOUS, releasedFile, skipWithoutRelease } from "../../support/harness/release.ts";
import { argumentsOf, type Container, type MountedSecret } from "./pod-command.ts";

const skip =
  spawnSync("helm", ["version"]).status !== 0 && "needs helm (conda-forge's kubernetes-helm)";
const skipRules =
  skip ||
  (spawnSync("promtool", ["--version"]).status !== 0 &&
    "needs promtool (Debian's prometheus package)");
const MONITORED = { podMonitor: { enabled: true }, alerts: { enabled: true } };
const SNAPSHOT = { initialSnapshot: { claimName: "old", path: "/snapshots/db" } };

interface StatefulSet {
  readonly selector: unknown;
  readonly serviceName: string;
  readonly podManagementPolicy: string;
  readonly updateStrategy: { rollingUpdate?: { partition?: number } };
  readonly volumeClaimTemplates: unknown;
  readonly template: {
    metadata: { labels: unknown };
    spec: {
      initContainers?: { command: string[] }[];
      securityContext: Record<string, unknown>;
      containers: (Container & { image: string })[];
      volumes: { secret?: { secretName: string; optional: boolean } }[];
    };
  };
}

function read(path: string): string {
  return readFileSync(join(ROOT, path), "utf8");
}

function specOf<Spec>(manifest: string, kind: string): Spec {
  const found = parseAllDocuments(manifest)
    .map((document) => document.toJS() as { kind: string; spec: Spec })
    .find((object) => object.kind === kind);
  return found?.spec ?? assert.fail(`no ${kind} in:\n${manifest}`);
}

function template(values: object, release = "db"): Promise<CommandResult> {
  const args = ["template", release, join(ROOT, CHART), "--namespace=prod", "--values=-"];
  return run("helm", args, { input: stringify(values) });
}

async function render(values: object): Promise<string> {
  const { code, stdout, stderr } = await template(values);
  assert.equal(code, 0, stderr);
  return stdout;
}

/** The configuration that the server makes of the pod's arguments. */
async function configOf(values: object, secrets: readonly MountedSecret[] = ["cluster"]) {
  const [container] = specOf<StatefulSet>(await render(values), "StatefulSet").template.spec
    .containers;
  const expand = (text: string): string => text.replaceAll(/\$\(\w+\)/g, "pod");
  const [, ...args] = await argumentsOf(container ?? assert.fail("no container"), secrets, expand);
  return resolveConfig(await withAgentDefaults(readCommandLine(args).settings)).config;
}

test("chart: its version and alert rules are current (else run `npm run chart`)", () => {
  for (const [path, text] of chartFiles()) assert.equal(read(path), text);
});

test("chart: it renders to the checked-in manifest (else run `npm run chart`)", { skip }, () => {
  assert.equal(read(MANIFEST), renderManifest());
});

test("chart: the StatefulSet's immutable fields are those of the previous release", {
  skip: skipWithoutRelease(PREVIOUS),
}, () => {
  const [released, current] = [releasedFile(PREVIOUS, MANIFEST), read(MANIFEST)].map((text) => {
    const set = specOf<StatefulSet>(text, "StatefulSet");
    return [set.selector, set.serviceName, set.podManagementPolicy, set.volumeClaimTemplates];
  });
  assert.deepEqual(current, released);
});

test("chart: rollingUpdate.partition is 0, so a deleted pod comes back with the newest template", () => {
  const { updateStrategy } = specOf<StatefulSet>(read(MANIFEST), "StatefulSet");
  assert.equal(updateStrategy.rollingUpdate?.partition, 0);
});

test("chart: helm lint has no complaint", { skip }, async () => {
  const all = "--set=podMonitor.enabled=true,alerts.enabled=true,backup.claimName=backups";
  const { code, stdout, stderr } = await run("helm", ["lint", "--strict", all, join(ROOT, CHART)]);
  assert.equal(code, 0, stdout + stderr);
});

test("chart: any number of replicas → only the first three pods, at most, bootstrap the cluster, and they wait for each other", {
  skip,
}, async () => {
  for (const [replicas, ordinals] of [
    [1, [0]],
    [2, [0, 1]],
    [7, [0, 1, 2]],
  ] as const) {
    const { flags } = await configOf({ replicas });
    const pods = ordinals.map((ordinal) => `db-holdfast-${ordinal}`);
    assert.deepEqual([flags["bootstrap-hosts"], flags["bootstrap-expect"]], [pods, pods.length]);
  }
});

test("chart: more replicas → they are listed as expected, and no pod restarts", {
  skip,
}, async () => {
  const [three, four] = [await render({ replicas: 3 }), await render({ replicas: 4 })];
  assert.match(four, /pods: \|\n( +db-holdfast-[0-3]\n){4}/);
  const podOf = (manifest: string) => specOf<StatefulSet>(manifest, "StatefulSet").template;
  assert.deepEqual(podOf(four), podOf(three));
});

test("chart: backups, quota, extra flags and no TLS → the server gets them", { skip }, async () => {
  const { flags, listenPeerUrls } = await configOf({
    tls: { enabled: false },
    storage: { expandedSize: "40G", quotaBytes: 20_000_000_000 },
    backup: { claimName: "backups", periodSeconds: 3_600, restore: true },
    extraArgs: ["--auto-compaction-retention=1h"],
  });
  assert.deepEqual(listenPeerUrls, ["http://0.0.0.0:2380"]);
  assert.equal(flags["quota-backend-bytes"], 20_000_000_000);
  assert.equal(flags["backup-location"], "/backup/db-holdfast");
  assert.equal(flags["initial-restore-from"], "/backup/db-holdfast");
  assert.equal(flags["backup-period"], 3_600_000);
  assert.equal(flags["auto-compaction-retention"], "1h");
  assert.equal(flags["auto-compaction-mode"], "periodic");
});

test("chart: no backup period → the members choose it by size", { skip }, async () => {
  const { backup } = await configOf({ tls: { enabled: false }, backup: { claimName: "backups" } });
  assert.equal(backup?.isPeriodBySize, true);
});

test("chart: a bucket → the pods get its flags, its credentials and the identity", {
  skip,
}, async () => {
  const secrets = { credentialsSecret: "aws", identitySecret: "identity" };
  const backup = {
    bucket: "s3://bucket/a #1",
    encryptTo: ["age1a", "age1b"],
    restore: true,
    ...secrets,
  };
  const values = { backup, serviceAccountName: "uploader", tls: { enabled: false } };
  const { flags } = await configOf(values);
  assert.equal(flags["backup-location"], "s3://bucket/a #1");
  assert.equal(flags["initial-restore-from"], "s3://bucket/a #1");
  assert.deepEqual(flags["backup-encrypt-to"], ["age1a", "age1b"]);
  assert.equal(flags["initial-restore-identity"], "/backup-identity/key.txt");
  const pod = JSON.stringify(specOf<StatefulSet>(await render(values), "StatefulSet").template);
  assert.match(pod, /"serviceAccountName":"uploader".*"envFrom":\[\{"secretRef":\{"name":"aws"/);
  assert.match(pod, /"mountPath":"\/backup-identity".*"secretName":"identity"/);
  const both = await template({ backup: { ...backup, claimName: "backups" } });
  assert.match(both.stderr, /not both/);
});

test("chart: encrypted backups without backup.restore → the pods mount only a Secret that is created for a restore", {
  skip,
}, async () => {
  const podWith = async (more: object): Promise<string> => {
    const objects = await render({ backup: { claimName: "backups", ...more } });
    return JSON.stringify(specOf<StatefulSet>(objects, "StatefulSet").template);
  };
  const pod = await podWith({ encryptTo: ["age1a"], identitySecret: "kept-key" });
  assert.match(pod, /"mountPath":"\/backup-identity"/);
  assert.match(pod, /"secretName":"db-holdfast-restore-identity"[^}]*"optional":true/);
  assert.doesNotMatch(pod, /kept-key|initial-restore-identity/);
  assert.doesNotMatch(await podWith({}), /backup-identity/);
});

test("chart: each port uses its certificates if they exist, and otherwise the cluster secret", {
  skip,
}, async () => {
  const all = ["cluster", "server", "peer"] as const;
  const [secret, server, peer] = [
    "/tls/cluster/cluster.secret",
    "/tls/server/tls.crt",
    "/tls/peer/tls.crt",
  ];
  const cases: [object, readonly MountedSecret[], unknown[]][] = [
    [{}, ["cluster"], [secret, "", "", false]],
    [{}, ["server", "peer"], ["", server, peer, false]],
    // The values of a release that is older than tls.certificates, with --reuse-values.
    [{ certificates: null, transition: null }, ["server", "peer"], ["", server, peer, false]],
    [{}, all, ["", server, peer, false]],
    [{}, ["cluster", "server"], [secret, server, "", false]],
    [{ transition: true }, all, [secret, server, peer, true]],
    [{ transition: true }, ["cluster"], [secret, "", "", true]],
    [{ certificates: ["server"] }, all, [secret, server, "", false]],
    [{ certificates: [] }, all, [secret, "", "", false]],
  ];
  for (const [tls, secrets, expected] of cases) {
    const { flags } = await configOf({ tls }, secrets);
    const names = ["cluster-secret-file", "cert-file", "peer-cert-file", "tls-transition"] as const;
    const found = names.map((name) => flags[name]);
    assert.deepEqual(found, expected, JSON.stringify([tls, secrets]));
  }
});

test("chart: a port has neither certificates nor the cluster secret → the pod exits and names the Secret", {
  skip,
}, async () => {
  await assert.rejects(configOf({}, []), /Secret db-holdfast-cluster-secret is missing/);
  await assert.rejects(configOf({ tls: { clusterSecret: "ours" } }, ["server"]), /Secret ours/);
});

test("chart: `helm template` renders no Secret, so applying it cannot replace one; a named certificate is required", {
  skip,
}, async () => {
  const manifest = await render({ tls: { serverSecret: "ours" } });
  assert.doesNotMatch(manifest, /^kind: Secret/m);
  const { volumes } = specOf<StatefulSet>(manifest, "StatefulSet").template.spec;
  const required = volumes.flatMap(({ secret }) =>
    secret === undefined || secret.optional ? [] : secret.secretName,
  );
  assert.deepEqual(required, ["ours"]);
});

test("chart: no quota is given → 40 % of the volume, up to 8 GiB", { skip }, async () => {
  for (const [size, quota] of [
    ["1Gi", 429_496_729],
    ["2.5G", 1e9],
    ["1Ti", 2 ** 33],
  ] as const) {
    assert.equal((await configOf({ storage: { size } })).flags["quota-backend-bytes"], quota, size);
  }
});

test("chart: a custom or unset user, and an image registry with a port → applied to the pod spec", {
  skip,
}, async () => {
  const podOf = async (values: object) =>
    specOf<StatefulSet>(await render(values), "StatefulSet").template.spec;
  const ids = ({ runAsNonRoot, runAsUser, runAsGroup, fsGroup }: Record<string, unknown>) => [
    runAsNonRoot,
    runAsUser,
    runAsGroup,
    fsGroup,
  ];
  const image = { repository: "reg:5000/hf", tag: "1@sha256:0a" };
  const chosen = await podOf({ image, user: { id: 1_000_680_000, groupId: 0 } });
  assert.equal(chosen.containers[0]?.image, "reg:5000/hf:1@sha256:0a");
  assert.deepEqual(ids(chosen.securityContext), [true, 1_000_680_000, 0, 0]);
  const assigned = await podOf({ user: { assignedByPlatform: true } });
  assert.deepEqual(ids(assigned.securityContext), [true, undefined, undefined, undefined]);
});

test("chart: names that YAML reads as a boolean or a number → they stay strings", {
  skip,
}, async () => {
  const tls = { clusterSecret: "2026", serverSecret: "2027", peerSecret: "2028" };
  const manifest = await render({ ...MONITORED, fullnameOverride: "true", tls });
  const names: unknown[] = [];
  for (const document of parseAllDocuments(manifest)) {
    JSON.stringify(document.toJS(), (key, value) => {
      if (/name$/i.test(key)) names.push(value);
      return value;
    });
  }
  for (const name of ["true", ...Object.values(tls)]) assert.ok(names.includes(name), name);
  assert.deepEqual(new Set(names.map((name) => typeof name)), new Set(["string"]));
});

test("chart: an initial snapshot → the server restores it, and an empty pod without that file does not start", {
  skip,
}, async () => {
  const { flags } = await configOf(SNAPSHOT);
  assert.equal(flags["initial-restore-from"], "/snapshot/snapshots/db");
  const { spec } = specOf<StatefulSet>(await render(SNAPSHOT), "StatefulSet").template;
  const [shell = "", option = "", script = "", path] = spec.initContainers?.[0]?.command ?? [];
  assert.equal(path, flags["initial-restore-from"]);
  const persistentVolumeClaim = { claimName: "old", readOnly: true };
  assert.deepEqual(
    spec.volumes.find(({ name }) => name === "snapshot"),
    { name: "snapshot", persistentVolumeClaim },
  );
  const volume = temporaryDirectory("volume");
  const check = (file: string) =>
    run(shell, [option, script.replace("/var/lib/holdfast", volume), file]);
  assert.equal((await check(import.meta.filename)).code, 0);
  for (const wrong of [volume, join(volume, "missing")]) {
    const { code, stderr } = await check(wrong);
    assert.equal(code, 1);
    assert.match(stderr, /correct initialSnapshot/);
  }
  mkdirSync(join(volume, "data/member"), { recursive: true });
  assert.equal((await check(join(volume, "missing"))).code, 0);
});

test("chart: a network policy and pod labels → only the release's own pods reach the peer port", {
  skip,
}, async () => {
  const clientsFrom = [{ podSelector: { matchLabels: { app: "shop" } } }];
  const manifest = await render({
    networkPolicy: { enabled: true, clientsFrom },
    podLabels: { tier: "db" },
  });
  const matchLabels = { "app.kubernetes.io/name": "db-holdfast" };
  assert.deepEqual(specOf(manifest, "NetworkPolicy"), {
    podSelector: { matchLabels },
    policyTypes: ["Ingress"],
    ingress: [
      {
        from: [{ podSelector: { matchLabels } }],
        ports: [2379, 2380, 2381].map((port) => ({ port })),
      },
      { from: clientsFrom, ports: [{ port: 2379 }] },
      { ports: [{ port: 2381 }] },
    ],
  });
  const { selector, template: pod } = specOf<StatefulSet>(manifest, "StatefulSet");
  assert.deepEqual(
    [selector, pod.metadata.labels],
    [{ matchLabels }, { ...matchLabels, tier: "db" }],
  );
});

test("chart: wrong values → an error that names them", { skip }, async () => {
  const cases: [object, RegExp, release?: string][] = [
    [{ replicas: 8 }, /replicas/],
    [{ replicaCount: 5 }, /replicaCount/],
    [{ storage: { size: "20GB" } }, /storage.size/],
    [{ storage: { className: "-" } }, /storage.className/],
    [{ storage: { size: "500Mi" } }, /1G or more/],
    [{ storage: { size: "1Gi", quotaBytes: 2 ** 33 } }, /more than half of the volume's 1Gi/],
    [{ image: { repository: "reg:5000/hf:0.3.0" } }, /move it to image.tag/],
    [{ image: { tag: "hf:0.3.0" } }, /image.tag/],
    [{ extraArgs: ["--data-dir=/x"] }, /--data-dir, which the chart sets/],
    [{ extraArgs: ["--client-cert-auth"] }, /--client-cert-auth, which the chart sets/],
    [{ extraArgs: ["--config-file=/x"] }, /ignores the chart's flags/],
    [{ extraArgs: ["--size 3"] }, /extraArgs/],
    [{}, /cannot name a Service/, "my.rel"],
    [{}, /cannot name a Service/, "1st"],
    [{ fullnameOverride: "a".repeat(53) }, /more than 52 characters/],
    [{ tls: { serverSecret: "one", peerSecret: "one" } }, /any client could join/],
    [{ tls: { enabled: false, transition: true } }, /needs tls.enabled/],
    [{ tls: { certificates: ["client"] } }, /tls.certificates/],
    [{ extraArgs: ["--tls-transition"] }, /--tls-transition, which the chart sets/],
    [{ backup: { restore: true } }, /needs backup.claimName/],
    [{ initialSnapshot: { path: "db" } }, /needs both claimName and path/],
    [{ ...SNAPSHOT, backup: { claimName: "b", restore: true } }, /or backup.restore, not both/],
    [{ podLabels: { "app.kubernetes.io/name": "x" } }, /by which the chart selects/],
    [{ podMonitor: { interval: "30s1m" } }, /podMonitor.interval/],
    [{ podMonitor: { interval: "" } }, /podMonitor.interval/],
    [{ alerts: { enabled: true } }, /needs podMonitor.enabled/],
    [{ ...MONITORED, alerts: { enabled: true, disabled: ["Typo"] } }, /no alert Typo/],
  ];
  for (const [values, message, release] of cases) {
    const { code, stderr } = await template(values, release);
    assert.equal(code, 1, JSON.stringify(values));
    assert.match(stderr, message);
  }
});

test("chart: its alerts fire for its own job only, and follow its values", {
  skip: skipRules,
}, async () => {
  const manifest = await render({
    ...MONITORED,
    replicas: 1,
    backup: { periodSeconds: 60 },
    alerts: { enabled: true, disabled: ["HoldfastMemberDown"] },
  });
  const input = {
    up: "0x20",
    holdfast_backup_last_snapshot_timestamp_seconds: "0x20",
    holdfast_backup_period_seconds: "60x20",
    etcd_server_is_leader: "1x20",
    holdfast_fleet_size: "7x20",
    holdfast_fleet_failure_tolerance: "0x20",
  };
  const scenario = {
    interval: "1m",
    input_series: ["prod/db-holdfast", "prod/other-holdfast"].flatMap((job) =>
      Object.entries(input).map(([name, values]) => ({ series: `${name}{job="${job}"}`, values })),
    ),
    promql_expr_test: [
      {
        expr: 'count by (alertname, job) (ALERTS{alertstate="firing"})',
        eval_time: "20m",
        exp_samples: ["HoldfastClusterDown", "HoldfastBackupOld"].map((name) => ({
          labels: `{alertname="${name}", job="prod/db-holdfast"}`,
          value: 1,
        })),
      },
    ],
  };
  const cwd = temporaryDirectory("chart");
  writeFileSync(join(cwd, "rules.yaml"), stringify(specOf(manifest, "PrometheusRule")));
  writeFileSync(
    join(cwd, "test.yaml"),
    stringify({ rule_files: ["rules.yaml"], tests: [scenario] }),
  );
  const { code, stdout, stderr } = await run("promtool", ["test", "rules", "test.yaml"], { cwd });
  assert.equal(code, 0, stdout + stderr);
});
