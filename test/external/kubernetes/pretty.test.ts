/** `ctl get -w pretty` against the JSON that a real kube-apiserver serves for the same objects. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import { connect } from "#client";
import { kubernetesKind, plain, prettyValue } from "#key-view";
import { startApiserver, whyNoApiserver } from "../../support/harness/kube-apiserver.ts";
import { start } from "../../support/harness/process.ts";

interface KubeObject {
  readonly apiVersion: string;
  readonly kind: string;
  readonly metadata: { name: string; namespace?: string; resourceVersion?: string };
}

const metadata = { name: "web", labels: { app: "web" }, annotations: { note: "a: b\nc\n" } };
const container = {
  name: "app",
  image: "app:1",
  env: [{ name: "A", valueFrom: { secretKeyRef: { name: "web", key: "a", optional: false } } }],
  resources: { limits: { cpu: "500m", memory: "1Gi" } },
  livenessProbe: { httpGet: { port: "http" } },
  readinessProbe: { tcpSocket: { port: 80 } },
};
const spec = { containers: [container], volumes: [{ name: "v", configMap: { name: "web" } }] };
const template = { metadata: { labels: metadata.labels }, spec };
const once = { spec: { ...spec, restartPolicy: "Never" } };
const backend = { service: { name: "web", port: { number: 80 } } };
const disk = { accessModes: ["ReadWriteOnce"], capacity: { storage: "1Gi" } };

/** By the path that creates them. */
const OBJECTS = {
  "/api/v1/namespaces/default/serviceaccounts": { metadata: { name: "default" } },
  "/api/v1/namespaces/default/pods": { spec },
  "/api/v1/namespaces/default/secrets": { data: { a: "/wA=", empty: "" } },
  "/api/v1/namespaces/default/services": { spec: { ports: [{ port: 80, targetPort: "http" }] } },
  "/api/v1/nodes": { status: { capacity: { cpu: "2" } } },
  "/api/v1/persistentvolumes": { spec: { ...disk, hostPath: { path: "/data" } } },
  "/apis/apps/v1/namespaces/default/deployments": {
    spec: { replicas: 0, selector: { matchLabels: metadata.labels }, template },
  },
  "/apis/apps/v1/namespaces/default/controllerrevisions": { revision: 1, data: { spec: [1.5] } },
  "/apis/batch/v1/namespaces/default/cronjobs": {
    spec: { schedule: "*/5 * * * *", jobTemplate: { spec: { template: once } } },
  },
  "/apis/networking.k8s.io/v1/namespaces/default/ingresses": {
    spec: { rules: [{ http: { paths: [{ path: "/", pathType: "Prefix", backend }] } }] },
  },
};

/** Protobuf cannot tell a null from a missing list. */
const withoutNulls = (_: unknown, value: unknown): unknown => value ?? undefined;

test("get -w pretty: every object that kube-apiserver stored → equal to its JSON", {
  skip: whyNoApiserver(),
}, async (t) => {
  const store = await start("holdfast");
  const client = connect({ endpoints: [store.address] });
  t.after(async () => {
    client.close();
    await store.dispose();
  });
  const call = await startApiserver(t, `http://${store.address}`);
  for (const [path, object] of Object.entries(OBJECTS)) {
    const { status, body } = await call(path, { metadata, ...object });
    assert.equal(status, 201, body);
  }
  const kinds = new Set<string>();
  const { kvs } = await client.kv.get("/registry/", { prefix: true });
  for (const { value, modRevision } of kvs) {
    // Allocation bitmaps have no path in the API.
    if ((kubernetesKind(value) ?? "RangeAllocation") === "RangeAllocation") continue;
    const shown = parse(`${prettyValue(value, plain)}\n`, withoutNulls) as KubeObject;
    const { apiVersion, kind } = shown;
    const { name, namespace } = shown.metadata;
    const base = apiVersion === "v1" ? "/api/v1" : `/apis/${apiVersion}`;
    const { resources } = JSON.parse((await call(base)).body) as {
      resources: { kind: string; name: string }[];
    };
    const plural = resources.find((resource) => resource.kind === kind)?.name;
    const scope = namespace === undefined ? "" : `/namespaces/${namespace}`;
    const { body } = await call(`${base}${scope}/${plural}/${name}`);
    const served = JSON.parse(body, withoutNulls) as KubeObject;
    // Skip an object that changed since it was read from the store.
    if (served.metadata.resourceVersion !== String(modRevision)) continue;
    delete served.metadata.resourceVersion;
    assert.deepEqual(shown, served);
    kinds.add(kind);
  }
  t.diagnostic([...kinds].join(" "));
  assert.ok(kinds.size > Object.keys(OBJECTS).length);
});
