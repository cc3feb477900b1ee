/** The Lease objects that kubelets renew, as kube-apiserver stores them. */
import type { ObjectSource } from "./load/kube-objects.ts";

const DIGITS = 7;
const NUMBER = "#".repeat(DIGITS);
const NAME = `gke-large-default-pool-5f3c9a1e-${NUMBER}`;
const API_VERSION = "coordination.k8s.io/v1";
const CREATED_SECONDS = 1_760_000_000;
const RENEW_PERIOD_SECONDS = 10;
const OWNER_UID = `b81f4c07-2d6e-4a93-8c5b-91e3a${NUMBER}`;
const MANAGED_FIELDS = JSON.stringify({
  "f:metadata": { "f:ownerReferences": { ".": {}, [`k:{"uid":"${OWNER_UID}"}`]: {} } },
  "f:spec": { "f:holderIdentity": {}, "f:leaseDurationSeconds": {}, "f:renewTime": {} },
});

function varint(value: number): string {
  return value < 128
    ? String.fromCharCode(value)
    : String.fromCharCode(128 + (value % 128)) + varint(Math.floor(value / 128));
}

/** Encodes fields by their numbers, as a string of one byte a character. */
function message(fields: Record<number, string | number>): string {
  const encoded = Object.entries(fields).map(([field, value]) =>
    typeof value === "number"
      ? varint(Number(field) * 8) + varint(value)
      : varint(Number(field) * 8 + 2) + varint(value.length) + value,
  );
  return encoded.join("");
}

const TIME = message({ 1: CREATED_SECONDS, 2: 0 });
const METADATA = message({
  ...{ 1: NAME, 2: "", 3: "kube-node-lease", 4: "" },
  ...{ 5: `6e0d93b2-7f41-4c58-a2d6-03b7f${NUMBER}`, 6: "", 7: 0, 8: TIME },
  13: message({ 1: "Node", 3: NAME, 4: OWNER_UID, 5: "v1" }),
  17: message({
    ...{ 1: "kubelet", 2: "Update", 3: API_VERSION, 4: TIME },
    ...{ 6: "FieldsV1", 7: message({ 1: MANAGED_FIELDS }), 8: "" },
  }),
});
const SPEC = message({ 1: NAME, 2: 40, 4: message({ 1: CREATED_SECONDS, 2: 481_516_000 }) });
const TEXT = `k8s\0${message({
  1: message({ 1: API_VERSION, 2: "Lease" }),
  2: message({ 1: METADATA, 2: SPEC }),
  3: "",
  4: "",
})}`;
const TEMPLATE = Buffer.from(TEXT, "latin1");
const NUMBERS_AT = [...TEXT.matchAll(new RegExp(NUMBER, "g"))].map(({ index }) => index);
const RENEWED_AT = TEXT.lastIndexOf(varint(CREATED_SECONDS));
const PREFIX = "/registry/leases/";
const KEY_START = `${PREFIX}kube-node-lease/${NAME.slice(0, -DIGITS)}`;

export const NODE_LEASES: ObjectSource = {
  prefix: PREFIX,
  keyOf: (index) => KEY_START + String(index).padStart(DIGITS, "0"),
  valueOf(index, version) {
    const value = Buffer.from(TEMPLATE);
    const digits = String(index).padStart(DIGITS, "0");
    for (const at of NUMBERS_AT) {
      for (let i = 0; i < DIGITS; i += 1) value[at + i] = digits.charCodeAt(i);
    }
    value.latin1Write(varint(CREATED_SECONDS + version * RENEW_PERIOD_SECONDS), RENEWED_AT);
    return value;
  },
};
