import assert from "node:assert/strict";
import { test } from "node:test";
import { isSecret } from "./secrets.ts";

/** A length-delimited protobuf field of under 128 bytes. */
const field = (number: number, ...parts: string[]): string =>
  String.fromCharCode(number * 8 + 2, parts.join("").length) + parts.join("");
const object = (kind: string, ...fields: string[]): string =>
  `k8s\0${field(1, field(1, "v1"), field(2, kind))}${field(2, ...fields)}`;
const pair = (name: string): string => field(1, name) + field(2, "hunter2");
const podWith = (name: string): string => object("Pod", field(2, field(2, field(7, pair(name)))));
const masks = (key: string, value: string): boolean =>
  isSecret(Buffer.from(key), Buffer.from(value, "latin1"));

const SECRETS: Readonly<Record<string, string>> = {
  "a protobuf ConfigMap": object("ConfigMap", field(2, pair("password"))),
  "a protobuf Secret": object("Secret", field(2, pair("a"))),
  "a pod's variable": podWith("DB_PASSWORD"),
  "unknown protobuf": field(1, pair("api_key")),
  "a variable in JSON": '{"env":[{"value":"x","name":"DB_PASSWORD"}]}',
  "a variable with a suffix": '{"env":[{"value":"x","name":"SECRET_KEY_BASE"}]}',
  "a variable in YAML": "env:\n- name: SECRET_KEY_BASE\n  value: x",
  "aligned INI": `password${" ".repeat(60)}= x`,
  "an XML element": "<db><password>x</password></db>",
  "an XML element with attributes": '<wsse:Password Type="text">x</wsse:Password>',
  "XML attributes": '<add key="DbPassword" value="x"/>',
  JSON: '{"password": "x"}',
  "JSON in JSON": JSON.stringify({ config: JSON.stringify({ password: "x" }) }),
  "JSON in JSON in JSON": JSON.stringify([JSON.stringify([JSON.stringify({ token: "x" })])]),
  "an escaped name": '{"p\\u0061ssword":"x"}',
  "UTF-16": Buffer.from("password=x", "utf16le").toString("latin1"),
  PEM: "-----BEGIN EC PRIVATE KEY-----\nAAAA",
  "PEM in base64": Buffer.from("-----BEGIN RSA PRIVATE KEY-----\nAAAA").toString("base64"),
  "PEM in base64, after a certificate": Buffer.from(
    `-----BEGIN CERTIFICATE-----\n${"A".repeat(900)}\n-----BEGIN PRIVATE KEY-----\nAAAA`,
  ).toString("base64"),
  "JSON in base64": btoa('{"user":"ann","password":"x"}'),
  "JSON in base64, in a field": `{"Value":"${btoa('{"user":"ann","password":"x"}')}"}`,
  Consul: `{"encrypt": "${"a".repeat(43)}="}`,
  "Consul in HCL": `encrypt = "${"a".repeat(22)}=="`,
  Ceph: `[client.admin]\n\tkey = AQB${"a".repeat(35)}==`,
  "a Redis ACL": "user ann on ~jobs:* +@all >x",
  "a Redis ACL that begins with the password": "user ann >x on",
  "a Redis ACL command": "ACL SETUSER ann >x",
  "an Azure signature": `https://files.example/a?sv=2022-11-02&sig=${"a".repeat(43)}%3D`,
  JWK: `{"kty":"EC","d":"${"a".repeat(43)}"}`,
  PGP: "-----BEGIN PGP PRIVATE KEY BLOCK-----\nAAAA",
  age: "AGE-SECRET-KEY-1AAAA",
  kubeconfig: "users:\n- user:\n    client-key-data: AAAA",
  "a Secret in YAML": "apiVersion: v1\nkind: Secret\ndata:\n  a: eA==",
  "a Secret in JSON": '{"kind":"Secret","data":{"a":"eA=="}}',
  SECRET_KEY: "SECRET_KEY=x",
  secretKey: '{"secretKey":"x"}',
  API_KEY: "export API_KEY=x",
  DB_PASS: "DB_PASS=x",
  DBPASS: "DBPASS=x",
  OpenLDAP: "rootpw x",
  SQL: "CREATE ROLE ann PASSWORD 'x' LOGIN;",
  dbPass: "dbPass: x",
  ODBC: "Server=db;Uid=ann;Pwd=x;",
  Azure: "AccountName=a;AccountKey=x",
  passphrase: "passphrase: x",
  Redis: "port 6379\nrequirepass x\nsave 60 1",
  "Redis, with a comment": "requirepass x # rotated in May",
  netrc: "machine db login ann password x",
  "netrc on one line": "machine db login ann password x machine mq login bob",
  "a flag": '["mysqld","--db-password","x"]',
  PHP: "['password' => 'x']",
  WireGuard: "[Peer]\nPresharedKey = x",
  Docker: '{"auths":{"r.example":{"auth":"eDp4"}}}',
  "a header": "Authorization: Basic eDp4",
  "a URL": "postgres://ann:x@db/shop",
  "a URL with a slash in its password": "postgres://ann:a/b@db/shop",
  "a URL with an address as its user": "smtp://ann@example.com:x@mail",
  "a URL with escaped slashes": '"amqp:\\/\\/ann:x@mq"',
  "a data source name": "ann:x@tcp(db:3306)/shop",
  JWT: "eyJhbGciOiJub25lIn0.eyJzdWIiOiJhIn0.",
  htpasswd: "ann:$2y$05$aaaa",
  "a Google API key": `AIza${"a".repeat(35)}`,
  "an API key with a project prefix": `sk-proj-${"a".repeat(40)}`,
  "a GitHub token": `ghp_${"a".repeat(36)}`,
};

const ORDINARY = [
  '{"url":"http://db:5432/shop","replicas":3}',
  '{"url":"http://db:5432","image":"r.example/a@sha256:0","name":"default-token-x7k2p"}',
  "http://social.example:8080/@ann",
  '{"author":"ann","passengers":3,"bypass":true,"tokenizer":"words"}',
  "-----BEGIN CERTIFICATE-----\nAAAA",
  "-----BEGIN PUBLIC KEY-----\nAAAA",
  "automountServiceAccountToken: false\nimagePullSecrets: []",
  btoa('{"user":"ann","replicas":3}'),
  '{"encrypt":true,"encrypt_verify_incoming":false}',
  "encrypt: /var/lib/application/volumes/data",
  "[index]\nkey = customer_id",
  "alert if user count >5 once a day",
  "user ann on nopass ~* +@all",
  "https://lists.example/?sig=storage",
  podWith("LOG_LEVEL"),
  object("ConfigMap", field(2, pair("color"))),
  "",
];

test("isSecret: common formats under a neutral key → secret", () => {
  const shown = Object.entries(SECRETS).filter(([, value]) => !masks("config", value));
  assert.deepEqual(shown, []);
});

test("isSecret: ordinary values → shown, unless the key's name says otherwise", () => {
  assert.deepEqual(
    ORDINARY.filter((value) => masks("app/compass", value)),
    [],
  );
  for (const key of ["/registry/secrets/default/db", "db/pwd", "db/adminPass", "tls/server.key"]) {
    assert.ok(masks(key, "x"), key);
  }
});

test("isSecret: a megabyte that nearly matches → checked in linear time", {
  timeout: 20_000,
}, () => {
  for (const unit of [" ", "\\", "a", "-", ":", "1", "eyJ", "pwd", "name:", "://a", "<"]) {
    masks("config", `token${unit.repeat(1_000_000 / unit.length)}`);
  }
  for (const unit of [" user on -a", " encrypt", "YWFh"]) masks("config", unit.repeat(100_000));
  assert.ok(masks("config", `${"a ".repeat(500_000)}password=x`));
});
