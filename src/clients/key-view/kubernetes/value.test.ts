import assert from "node:assert/strict";
import { test } from "node:test";
import { stripVTControlCharacters } from "node:util";
import * as fc from "fast-check";
import { parse } from "yaml";
import { colours, plain } from "../paint.ts";
import { prettyValue } from "../pretty.ts";
import { kubernetesKind } from "./value.ts";

type Row = readonly [number, number | string | Buffer];

function varint(value: number): Buffer {
  const bytes: number[] = [];
  let rest = BigInt.asUintN(64, BigInt(value));
  for (; rest > 127n; rest >>= 7n) bytes.push(Number(rest & 127n) | 128);
  return Buffer.from([...bytes, Number(rest)]);
}

function message(...rows: Row[]): Buffer {
  return Buffer.concat(
    rows.flatMap(([number, value]) => {
      if (typeof value === "number") return [varint(number * 8), varint(value)];
      return [varint(number * 8 + 2), varint(Buffer.byteLength(value)), Buffer.from(value)];
    }),
  );
}

const one = (number: number, value: Row[1]): Buffer => message([number, value]);
const entry = (key: string, value: Row[1]): Buffer => message([1, key], [2, value]);

function stored(apiVersion: string, kind: string, ...rows: Row[]): Buffer {
  const envelope = message([1, entry(apiVersion, kind)], [2, message(...rows)]);
  return Buffer.concat([Buffer.from("k8s\0"), envelope]);
}

const shown = (value: Buffer): string => prettyValue(value, plain);

const PROBE = one(1, one(2, one(2, message([1, 1], [2, 0], [3, "http"]))));
const CONTAINER = message(
  [1, "app"],
  [4, "--port=80"],
  [5, ""],
  [8, one(1, entry("cpu", one(1, "500m")))],
  [10, PROBE],
);
const MANAGED = message([1, "kubectl"], [7, one(1, '{"f:spec":{".":{}}}')]);
const POD = stored(
  "v1",
  "Pod",
  [1, message([1, "web"], [7, 0], [8, one(1, 86_400)], [11, entry("on", "1")], [17, MANAGED])],
  [2, message([2, CONTAINER], [4, 0], [25, -5])],
  [3, one(2, message([1, "Ready"], [3, ""]))],
);

test("Kubernetes: a pod → the fields, forms and layout of kubectl's YAML (CT-01)", () => {
  const expected = `apiVersion: v1
kind: Pod
metadata:
  creationTimestamp: "1970-01-02T00:00:00Z"
  labels:
    "on": "1"
  managedFields:
  - fieldsV1:
      f:spec:
        ".": {}
    manager: kubectl
  name: web
spec:
  containers:
  - args:
    - --port=80
    livenessProbe:
      httpGet:
        port: http
    name: app
    resources:
      limits:
        cpu: 500m
  priority: -5
  terminationGracePeriodSeconds: 0
status:
  conditions:
  - lastProbeTime: null
    type: Ready`;
  assert.equal(shown(POD), expected);
});

test("Kubernetes: with colors → names, text and numbers differ, and the layout is the same", () => {
  const marked = prettyValue(POD, (role, text) => `<${role} ${text}>`);
  assert.match(marked, /^<name kind>: <text Pod>$[^]*^ {2}<name priority>: <number -5>$/m);
  assert.equal(stripVTControlCharacters(prettyValue(POD, colours)), shown(POD));
});

test("Kubernetes: bytes are base64, renewal times have microseconds, slices are lists", () => {
  const secret = stored("v1", "Secret", [2, entry("key", Buffer.from([255, 0]))]);
  assert.match(shown(secret), /^data:\n {2}key: \/wA=$/m);
  assert.equal(kubernetesKind(secret), "Secret");
  const lease = stored("coordination.k8s.io/v1", "Lease", [2, one(4, message([1, 1], [2, 7000]))]);
  assert.match(shown(lease), /renewTime: "1970-01-01T00:00:01.000007Z"/);
  const spec = one(6, entry("scopes", message([1, "a"], [1, "b"])));
  const request = stored("certificates.k8s.io/v1", "CertificateSigningRequest", [2, spec]);
  assert.deepEqual(parse(shown(request)).spec, { extra: { scopes: ["a", "b"] } });
});

test("Kubernetes: unknown kinds, unknown fields and fields of another type → by number", () => {
  const metadata = message([1, "web"], [2, 5], [99, "x"], [99, "z"]);
  assert.equal(
    shown(stored("example.com/v1", "Route", [1, metadata], [2, message([1, "host"], [2, 80])])),
    "apiVersion: example.com/v1\nkind: Route\nmetadata:\n  name: web\n  2: 5\n  99:\n  - x\n  - z\n" +
      "2:\n  1: host\n  2: 80",
  );
});

test("Kubernetes: an encrypted value → its provider and key; a truncated one → a hex dump", () => {
  assert.equal(
    shown(Buffer.from("k8s:enc:aescbc:v1:key1:\xff\x00", "latin1")),
    'Kubernetes object, encrypted at rest (aescbc v1, "key1")',
  );
  assert.match(shown(POD.subarray(0, 40)), /not valid protobuf\n00000000 {2}6b 38 73 00/);
});

test("Kubernetes: any text → YAML 1.1 and 1.2 read the same text back", async () => {
  const characters = Array.from("aeyxT01.-_:# \n\t\r'\"|>{[*é\u001b\u0085\u2028");
  const parts = [...characters, "null", "2001-01-01", ".inf"];
  const text = fc.string({ unit: fc.constantFrom(...parts), maxLength: 6 });
  const isExact = fc.property(text, text, (key, value) => {
    const yaml = shown(stored("v1", "ConfigMap", [2, entry(key, value)]));
    for (const version of ["1.1", "1.2"] as const) {
      assert.deepEqual(parse(`${yaml}\n`, { version }).data, { [key]: value }, yaml);
    }
  });
  await fc.assert(isExact, { seed: 1, numRuns: 300 });
});

test("Kubernetes: damaged bytes → never an exception or a control character", async () => {
  const edits = fc.array(fc.tuple(fc.nat(POD.length - 1), fc.nat(255)), { maxLength: 4 });
  const isShown = fc.property(edits, (changes) => {
    const value = Buffer.from(POD);
    for (const [at, byte] of changes) value[at] = byte;
    assert.doesNotMatch(shown(value).replaceAll("\n", ""), /\p{Cc}/u);
  });
  await fc.assert(isShown, { seed: 1, numRuns: 500 });
  const deep = one(7, one(1, `${"[".repeat(20_000)}${"]".repeat(20_000)}`));
  const late = one(1, Number.MAX_SAFE_INTEGER);
  assert.match(shown(stored("v1", "Pod", [1, message([8, late], [17, deep])])), /"\[\[[^]*8:/);
});
