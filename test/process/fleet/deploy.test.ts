/** deploy/ against the programs that read it. Those that are not installed are skipped. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { parse, parseAllDocuments, stringify } from "yaml";
import {
  agentSettingsOf,
  withAgentDefaults,
} from "../../../src/programs/server/agent/agent-flags.ts";
import {
  readCommandLine,
  readEnvironment,
} from "../../../src/programs/server/config/command-line.ts";
import { resolveConfig } from "../../../src/programs/server/config/server-config.ts";
import { startApiserver, whyNoApiserver } from "../../support/harness/kube-apiserver.ts";
import { ROOT, run, temporaryDirectory } from "../../support/harness/process.ts";
import { Fleet } from "./harness.ts";

const ALERTS = join(ROOT, "deploy/monitoring/alerts.yaml");
const ALERT_TESTS = join(ROOT, "deploy/monitoring/alerts.test.yaml");

function skipWithout(program: string, source: string): string | false {
  return spawnSync(program, ["--version"]).status === 0 ? false : `needs ${program} (${source})`;
}

function read(path: string): string {
  return readFileSync(join(ROOT, "deploy", path), "utf8");
}

function dashboardQueries(): string[] {
  const { panels } = JSON.parse(read("monitoring/dashboard.json")) as {
    panels: { targets: { expr: string }[] }[];
  };
  return panels.flatMap(({ targets }) => targets.map(({ expr }) => expr));
}

test("deploy: the alerts and the dashboard use only documented metrics", () => {
  const reference = readFileSync(join(ROOT, "docs/reference/metrics.md"), "utf8");
  const queries = [read("monitoring/alerts.yaml"), ...dashboardQueries()].join("\n");
  const names = queries.match(/\b(?:etcd|holdfast|grpc_server|process)_[a-z_]+\b/g) ?? [];
  assert.ok(names.length > 30);
  const unknown = names.filter(
    (name) => !new RegExp(`\\b${name.replace(/_bucket$/, "")}\\b`).test(reference),
  );
  assert.deepEqual(unknown, []);
});

test("deploy: the compose file gives every service a valid command and a host id of its own", async () => {
  type Service = { command: string[]; environment: Record<string, string> };
  const compose = parse(read("compose/compose.yaml"), { merge: true }) as {
    services: Record<string, Service>;
  };
  const { secret: _, ...services } = compose.services;
  const ids: string[] = [];
  for (const { command, environment } of Object.values(services)) {
    const { settings } = readCommandLine([...command.slice(1), "--advertise-address=127.0.0.1"]);
    readEnvironment(environment, settings, (message) => assert.fail(message));
    const { config } = resolveConfig(await withAgentDefaults(settings));
    assert.deepEqual(config.flags.join, Object.keys(services));
    assert.equal(config.flags["cluster-secret-file"], environment["ETCDCTL_CLUSTER_SECRET_FILE"]);
    assert.deepEqual(config.advertisePeerUrls, ["https://127.0.0.1:2380"]);
    ids.push(agentSettingsOf(config).hostId);
  }
  assert.deepEqual(ids, Object.keys(services));
});

const skipPromtool = skipWithout("promtool", "Debian's prometheus package");

test("deploy: promtool accepts the alerts and the dashboard's queries", {
  skip: skipPromtool,
}, async () => {
  const directory = temporaryDirectory("promtool");
  const write = (name: string, content: object): string => {
    writeFileSync(join(directory, name), stringify(content));
    return join(directory, name);
  };
  const rules = dashboardQueries().map((query, at) => ({
    record: `panel${at}`,
    expr: query.replaceAll("$__rate_interval", "5m"),
  }));
  const checked = await run("promtool", [
    "check",
    "rules",
    ALERTS,
    write("panels.yaml", { groups: [{ name: "panels", rules }] }),
  ]);
  assert.equal(checked.code, 0, checked.stdout + checked.stderr);
});

test("deploy: the unit tests of the alerts pass", { skip: skipPromtool }, async () => {
  const tested = await run("promtool", ["test", "rules", ALERT_TESTS], { deadlineMs: 180_000 });
  assert.equal(tested.code, 0, tested.stdout + tested.stderr);
});

test("deploy: every alert has a unit test in which it fires", () => {
  const alerts = read("monitoring/alerts.yaml").match(/(?<=- alert: )\w+/g);
  const tested = read("monitoring/alerts.test.yaml").match(/(?<=alertname=")\w+/g);
  assert.ok(alerts !== null);
  assert.deepEqual(new Set(tested), new Set(alerts));
});

test("deploy: a kube-apiserver that stores its data in a fleet accepts the manifest", {
  skip: whyNoApiserver(),
}, async (t) => {
  const fleet = await Fleet.create(t, 1, ["--bootstrap-expect=1"]);
  const store = fleet.host(1).launch();
  await fleet.settled(1);
  const call = await startApiserver(t, store.clientUrl);
  // Pod security warnings then show what the strictest profile would reject.
  const labels = { "pod-security.kubernetes.io/warn": "restricted" };
  assert.equal(
    (await call("/api/v1/namespaces", { metadata: { name: "prod", labels } })).status,
    201,
  );

  const objects = parseAllDocuments(read("kubernetes/holdfast.yaml"), { version: "1.1" }).map(
    (document) => document.toJS() as { apiVersion: string; kind: string; spec: object },
  );
  const create = (object: (typeof objects)[number]) => {
    const group = object.apiVersion === "v1" ? "api/v1" : `apis/${object.apiVersion}`;
    return call(
      `/${group}/namespaces/prod/${object.kind.toLowerCase()}s?fieldValidation=Strict`,
      object,
    );
  };
  for (const object of objects) {
    assert.equal((await create({ ...object, spec: { ...object.spec, typo: 1 } })).status, 400);
    const { status, body, warning } = await create(object);
    assert.deepEqual([status, warning], [201, undefined], body);
  }
  assert.deepEqual(
    objects.map(({ kind }) => kind),
    ["PodDisruptionBudget", "ConfigMap", "Service", "Service", "StatefulSet"],
  );
});
