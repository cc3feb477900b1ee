/**
 * Static checks of the files under deploy/: the flags and paths that they name exist, and their
 * configurations are valid.
 */
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parseAllDocuments } from "yaml";
import {
  readCommandLine,
  readEnvironment,
  type Settings,
} from "../../src/programs/server/config/command-line.ts";
import {
  agentSettingsOf,
  joinEntriesOf,
  withAgentDefaults,
} from "../../src/programs/server/agent/agent-flags.ts";
import { FLAGS } from "../../src/programs/server/config/flag-table.ts";
import { resolveConfig } from "../../src/programs/server/config/server-config.ts";
import { ROOT, run, temporaryDirectory } from "../support/harness/process.ts";
import { argumentsOf } from "../external/kubernetes/pod-command.ts";

const UNIT = "deploy/systemd/holdfast.service";
const DOCKERFILE = "deploy/container/Dockerfile";
const MANIFEST = "deploy/kubernetes/holdfast.yaml";

function textOf(path: string): string {
  return readFileSync(join(ROOT, path), "utf8");
}

interface Pod {
  readonly containers: readonly {
    readonly command: readonly string[];
    readonly args: readonly string[];
    readonly env: readonly { readonly name: string; readonly value?: string }[];
    readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
    readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
    readonly [probe: string]: unknown;
  }[];
  readonly volumes: readonly { readonly name: string }[];
  readonly securityContext: { readonly runAsUser: number };
}

interface Manifest {
  readonly kind: string;
  readonly metadata: { readonly name: string };
  readonly spec: {
    readonly serviceName?: string;
    readonly replicas?: number;
    readonly selector: unknown;
    readonly template?: { readonly metadata: { readonly labels: object }; readonly spec: Pod };
    readonly volumeClaimTemplates?: readonly { readonly metadata: { readonly name: string } }[];
  };
}

function manifests(): Manifest[] {
  const documents = parseAllDocuments(textOf(MANIFEST));
  for (const { errors, warnings } of documents) assert.deepEqual([...errors, ...warnings], []);
  return documents.map((document) => document.toJS() as Manifest);
}

function ofKind(kind: string): Manifest[] {
  return manifests().filter((manifest) => manifest.kind === kind);
}

test("deploy: every --flag and ETCD_ variable in deploy/ exists, and does something", () => {
  const working = new Set(
    FLAGS.filter((flag) => (flag.ignored ?? flag.unsupported) === undefined).map(
      ({ name }) => name,
    ),
  );
  const named: [string, string][] = [];
  const all = readdirSync(join(ROOT, "deploy"), { recursive: true }).map(
    (path) => `deploy/${path}`,
  );
  for (const path of all.filter((name) => statSync(join(ROOT, name)).isFile())) {
    const text = textOf(path);
    for (const [, name = ""] of text.matchAll(/\bETCD_([A-Z_]+)\b/g)) {
      named.push([path, name.toLowerCase().replaceAll("_", "-")]);
    }
    if (path !== MANIFEST) continue;
    for (const [, name = ""] of text.matchAll(/^[\s-]+ --([a-z-]+)=/gm)) named.push([path, name]);
  }
  assert.ok(named.length > 25, String(named.length));
  for (const [path, name] of named) assert.ok(working.has(name), `${path}: ${name}`);
});

/** An expected warning: health and metrics have no TLS, and rely on network access control. */
const PLAIN_METRICS = /^the scheme of http:\/\/[\d.]+:2381 is http: it is served without TLS/;

function checkWarnings(warnings: readonly string[]): void {
  assert.deepEqual(
    warnings.filter((warning) => !PLAIN_METRICS.test(warning)),
    [],
  );
}

test("deploy: the systemd unit's environment is a valid configuration without warnings", async () => {
  const lines = textOf("deploy/systemd/holdfast.env").match(/^[A-Z_]+=.*$/gm) ?? [];
  const env = Object.fromEntries(lines.map((line) => line.split(/=(.*)/s).slice(0, 2)));
  const settings: Settings = new Map();
  readEnvironment(env, settings, (message, key) => assert.fail(`${message}: ${key}`));
  settings.set("advertise-address", "10.0.0.4");
  const { config, warnings } = resolveConfig(await withAgentDefaults(settings));
  checkWarnings(warnings);
  assert.deepEqual(config.listenClientUrls, ["https://10.0.0.4:2379", "https://127.0.0.1:2379"]);
  assert.deepEqual(agentSettingsOf(config).peerUrls, ["https://10.0.0.4:2380"]);
  assert.equal(config.flags["cluster-secret-file"], "/etc/holdfast/cluster.secret");
  assert.deepEqual(joinEntriesOf(config)[0], {
    kind: "host",
    scheme: "https",
    host: "10.0.0.1",
    port: 2380,
  });
});

test("deploy: no file sets automatic compaction, since none can know how a cluster ran before", () => {
  const sets = /^[^#\n]*(- --auto-compaction-|ETCD_AUTO_COMPACTION_)/m;
  const files = readdirSync(join(ROOT, "deploy"), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name));
  assert.ok(files.includes(join(ROOT, MANIFEST)));
  assert.deepEqual(
    files.filter((path) => sets.test(readFileSync(path, "utf8"))),
    [],
  );
});

test("deploy: systemd accepts the unit file", async (t) => {
  const directory = temporaryDirectory("unit");
  const path = join(directory, "holdfast.service");
  const text = textOf(UNIT);
  assert.match(text, /^ExecStart=\/opt\/holdfast\/bin\/holdfast agent$/m);
  assert.match(text, /^Type=notify$/m);
  assert.match(text, /^Restart=on-failure$/m);
  writeFileSync(path, text.replace(/^ExecStart=.*$/m, "ExecStart=/bin/true"));
  const { code, stderr } = await run("systemd-analyze", ["verify", path]);
  if (code === null) return t.skip("no systemd-analyze here");
  assert.equal(stderr, "");
  assert.equal(code, 0);
});

test("deploy: the StatefulSet's arguments are a valid configuration without warnings", async () => {
  const [set] = ofKind("StatefulSet");
  const pod = set?.spec.template?.spec as Pod;
  const [container] = pod.containers;
  assert.ok(container !== undefined);
  const values = new Map([
    ["POD_NAME", "holdfast-1"],
    ["POD_NAMESPACE", "prod"],
  ]);
  const expand = (text: string): string =>
    text.replaceAll(/\$\((\w+)\)/g, (_, name: string) => {
      const value = values.get(name);
      assert.ok(value !== undefined, name);
      return value;
    });
  for (const { name, value } of container.env) {
    if (value === undefined) assert.ok(values.has(name), name);
    else values.set(name, expand(value));
  }
  // A setting made by both the image and the manifest would make every start fail.
  const image = [...textOf(DOCKERFILE).matchAll(/^ENV (\w+)=(.*)$/gm)].map((found) =>
    found.slice(1),
  );
  const [verb, ...args] = await argumentsOf(container, ["cluster"], expand);
  assert.equal(verb, "agent");
  const { settings } = readCommandLine(args);
  readEnvironment(Object.fromEntries(image), settings, (text, key) =>
    assert.fail(`${text}: ${key}`),
  );
  const { config, warnings } = resolveConfig(await withAgentDefaults(settings));
  checkWarnings(warnings);
  assert.equal(config.flags["bootstrap-expect"], set?.spec.replicas);
  const firstPods = [0, 1, 2].map((ordinal) => `${set?.metadata.name}-${ordinal}`);
  assert.deepEqual(config.flags["bootstrap-hosts"], firstPods);
  assert.deepEqual(config.listenPeerUrls, ["https://0.0.0.0:2380"]);
  assert.deepEqual(joinEntriesOf(config)[0], {
    kind: "srv",
    scheme: "https",
    host: "_peer._tcp.holdfast-peers.prod.svc.cluster.local",
  });
  assert.deepEqual(agentSettingsOf(config).peerUrls, [
    "https://holdfast-1.holdfast-peers.prod.svc.cluster.local:2380",
  ]);
});

test("deploy: the manifests' cross-references resolve, and their probes use existing paths", () => {
  const [set] = ofKind("StatefulSet");
  const template = set?.spec.template;
  const pod = template?.spec as Pod;
  const [container] = pod.containers;
  assert.ok(container !== undefined && template !== undefined);
  const services = ofKind("Service").map(({ metadata }) => metadata.name);
  assert.ok(services.includes(set?.spec.serviceName ?? ""));
  for (const { spec } of ofKind("Service"))
    assert.deepEqual(spec.selector, template.metadata.labels);
  for (const { spec } of [...ofKind("PodDisruptionBudget"), ...ofKind("StatefulSet")]) {
    assert.deepEqual(spec.selector, { matchLabels: template.metadata.labels });
  }
  const claims = set?.spec.volumeClaimTemplates ?? [];
  const volumes = [
    ...pod.volumes.map(({ name }) => name),
    ...claims.map(({ metadata }) => metadata.name),
  ];
  for (const { name } of container.volumeMounts) assert.ok(volumes.includes(name), name);
  const mounts = container.volumeMounts.map(({ mountPath }) => mountPath);
  for (const arg of [...container.args, ...container.command.join(" ").split(/\s+/)]) {
    const path = /^--[a-z-]*(?:file|dir)=(.*)$/.exec(arg)?.[1];
    if (path === undefined) continue;
    assert.ok(
      mounts.some((mount) => path.startsWith(`${mount}/`)),
      arg,
    );
  }
  const pages = { startupProbe: "/livez", livenessProbe: "/livez", readinessProbe: "/readyz" };
  for (const [probe, path] of Object.entries(pages)) {
    const { httpGet } = container[probe] as { httpGet: { path: string; port: string } };
    assert.equal(httpGet.path, path, probe);
    const port = container.ports.find(({ name }) => name === httpGet.port)?.containerPort;
    assert.ok(container.args.includes(`--listen-metrics-urls=http://0.0.0.0:${port}`), probe);
  }
});

test("deploy: the Dockerfile copies existing files, uses the manifest's user, and has a recent Node.js", () => {
  const text = textOf(DOCKERFILE);
  assert.match(text, /^ARG BUILD_IMAGE=\S+\/node:26-/m);
  for (const [, list = ""] of text.matchAll(/^COPY (?!--from)(.*) \S+$/gm)) {
    for (const path of list.split(" ")) assert.ok(existsSync(join(ROOT, path)), path);
  }
  const [set] = ofKind("StatefulSet");
  const user = set?.spec.template?.spec.securityContext.runAsUser;
  assert.match(text, new RegExp(`^USER ${user}:${user}$`, "m"));
  assert.match(text, /^ENTRYPOINT \["holdfast"\]$/m);
});
