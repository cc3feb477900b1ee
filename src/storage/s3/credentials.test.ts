/** Each source of credentials, against mocks on loopback. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test, type TestContext } from "node:test";
import {
  type MockResponse,
  openStore,
  startMock,
} from "../../../test/support/fixtures/s3-store.ts";
import { poll, temporaryDirectory } from "../../../test/support/harness/process.ts";
import type { Env } from "./settings.ts";

const HOUR_MS = 3_600_000;
const ROLE = "arn:aws:iam::1:role/backup";

/** One mock is the bucket and every credential service. It issues KEY1, KEY2 and so on. */
async function setUp(
  t: TestContext,
  envOf: (url: string, file: string) => Env,
  allowsInstanceMetadata = false,
) {
  const file = `${temporaryDirectory("aws")}/file`;
  const state = {
    nowMs: 0,
    issued: 0,
    lifetimeMs: HOUR_MS,
    rejected: "",
    refusal: undefined as MockResponse | undefined,
  };
  const used: string[] = [];
  const mock = await startMock(t, ({ method, url, headers }) => {
    if (url.startsWith("/bucket/")) {
      const key = /Credential=(\w+)/.exec(headers.authorization ?? "")?.[1];
      used.push([key, headers["x-amz-security-token"]].join(" ").trim());
      if (key !== state.rejected) return { status: 204 };
      return { status: 400, body: "<Error><Code>ExpiredToken</Code></Error>" };
    }
    if (state.refusal !== undefined) return state.refusal;
    if (url === "/latest/api/token") return { body: "session" };
    if (url.endsWith("/security-credentials/")) return { body: "role\n" };
    state.issued += 1;
    const [AccessKeyId, Token] = [`KEY${state.issued}`, `token${state.issued}`];
    const Expiration = new Date(Date.now() + state.lifetimeMs).toISOString();
    const common = { AccessKeyId, SecretAccessKey: "secret", Expiration };
    if (method === "GET") return { body: JSON.stringify({ ...common, Token }) };
    const fields = Object.entries({ ...common, SessionToken: Token });
    const xml = fields.map(([name, value]) => `<${name}>${value}</${name}>`).join("");
    const result = "AssumeRoleWithWebIdentityResult";
    return { body: `<R><${result}><Credentials>${xml}</Credentials></${result}></R>` };
  });
  const env = {
    AWS_ENDPOINT_URL: mock.url,
    AWS_EC2_METADATA_SERVICE_ENDPOINT: mock.url,
    AWS_CONFIG_FILE: "/dev/null",
    AWS_SHARED_CREDENTIALS_FILE: "/dev/null",
    ...envOf(mock.url, file),
  };
  // The wall clock is a day ahead, which must not make credentials look expired.
  const wallMs = (): number => Date.now() + (state.rejected === "" ? 24 * HOUR_MS : 0);
  const clock = { wallMs, monotonicMs: () => state.nowMs };
  const options = { env, clock, allowsInstanceMetadata, instanceMetadataFlag: "--flag" };
  const store = openStore(t, "s3://bucket", options);
  /** Makes a request, and returns the key and token that signed it. */
  const use = async (): Promise<string | undefined> => {
    await store.remove("o");
    return used.at(-1);
  };
  return { store, use, state, file, requests: mock.requests };
}

const webIdentity = (_: string, file: string): Env => ({
  AWS_WEB_IDENTITY_TOKEN_FILE: file,
  AWS_ROLE_ARN: ROLE,
});
const sharedFile = (_: string, file: string): Env => ({ AWS_SHARED_CREDENTIALS_FILE: file });
const keys = (id: string): string =>
  `[default]\naws_access_key_id=${id}\naws_secret_access_key=s\n`;

test("credentials: keys in the environment → used before every other source", async (t) => {
  const env = { AWS_ACCESS_KEY_ID: "ENV\n", AWS_SECRET_ACCESS_KEY: "s", AWS_SESSION_TOKEN: "tok" };
  const { use, requests } = await setUp(
    t,
    (...args) => ({ ...env, ...webIdentity(...args) }),
    true,
  );
  assert.equal(await use(), "ENV tok");
  assert.equal(requests.length, 1);
});

test("credentials: half a key pair or an unsupported profile → no other identity", async (t) => {
  const half = await setUp(t, () => ({ AWS_ACCESS_KEY_ID: "A" }), true);
  await assert.rejects(half.use(), /AWS_SECRET_ACCESS_KEY is missing in the environment/);
  const chained = await setUp(t, sharedFile, true);
  writeFileSync(chained.file, `${keys("A")}role_arn=${ROLE}\nsource_profile=default`);
  await assert.rejects(chained.use(), /profile "default" uses role_arn, which is not supported/);
  assert.deepEqual([half.requests, chained.requests], [[], []]);
});

test("credentials: the file changes → new keys after 10 s, or at once after a rejection", async (t) => {
  const { store, use, state, file } = await setUp(t, sharedFile);
  await assert.rejects(use(), { code: "EACCES", message: /file \(no such file\)/ });
  writeFileSync(file, keys("A"));
  assert.equal(await use(), "A");
  writeFileSync(file, keys("B"));
  state.nowMs += 10_000;
  await poll("the new key is used", async () => (await use()) === "B");

  writeFileSync(file, "[defa");
  state.nowMs += 10_000;
  assert.equal(await use(), "B");
  await poll("a warning", () => /cannot renew.*line 1/.test(store.logged.join()));

  writeFileSync(file, keys("C"));
  state.rejected = "B";
  assert.equal(await use(), "C");
  state.rejected = "C";
  await assert.rejects(use(), { code: "EACCES", message: /renew .* from profile "default"/ });
});

test("web identity: one exchange for all callers, renewed early with the rotated token", async (t) => {
  const { use, state, file, requests } = await setUp(t, webIdentity);
  writeFileSync(file, "jwt+1\n");
  assert.deepEqual(await Promise.all([use(), use()]), ["KEY1 token1", "KEY1 token1"]);
  state.nowMs = HOUR_MS - 6 * 60_000;
  assert.deepEqual([await use(), state.issued], ["KEY1 token1", 1]);
  writeFileSync(file, "jwt+2");
  state.nowMs = HOUR_MS - 4 * 60_000;
  await poll("renewal", async () => (await use()) === "KEY2 token2");
  const forms = requests.filter(({ body }) => body).map(({ body }) => new URLSearchParams(body));
  assert.deepEqual(
    forms.map((form) => [form.get("RoleArn"), form.get("WebIdentityToken")]),
    [
      [ROLE, "jwt+1"],
      [ROLE, "jwt+2"],
    ],
  );
});

test("web identity: STS refuses → valid credentials last; then an error without the token", async (t) => {
  const { store, use, state, file } = await setUp(t, webIdentity);
  await assert.rejects(use(), /cannot read the token file .* \(ENOENT\)/);
  writeFileSync(file, "the.secret.jwt");
  await use();
  const error =
    "<Error><Code>InvalidIdentityToken</Code><Message>the.secret.jwt is bad</Message></Error>";
  state.refusal = { status: 400, body: `<ErrorResponse>${error}</ErrorResponse>` };
  state.nowMs = HOUR_MS - 60_000;
  assert.equal(await use(), "KEY1 token1");
  await poll("a warning", () => store.logged.length > 0);
  assert.match(store.logged.join(), /cannot renew.*\[redacted\] is bad/);
  state.nowMs = HOUR_MS + 1000;
  const message = /InvalidIdentityToken \[redacted\] is bad; check the token in .* trust policy$/;
  await assert.rejects(use(), { code: "EACCES", message });
  state.refusal = { status: 503 };
  await assert.rejects(use(), /HTTP 503.*\(6 attempts\)/);
  const noKey = error.replace("the.secret.jwt is bad", "Couldn't retrieve verification key");
  state.refusal = { status: 400, body: `<ErrorResponse>${noKey}</ErrorResponse>` };
  await assert.rejects(use(), /verification key.*\(6 attempts\)/);
});

test("web identity: configured in a profile → used", async (t) => {
  const { use, file } = await setUp(t, (_, path) => ({ AWS_CONFIG_FILE: path, AWS_PROFILE: "p" }));
  writeFileSync(`${file}.jwt`, "jwt");
  writeFileSync(file, `[profile p]\nrole_arn=${ROLE}\nweb_identity_token_file=${file}.jwt`);
  assert.equal(await use(), "KEY1 token1");
});

test("container credentials: fetched with the token file's content", async (t) => {
  const { use, file, requests } = await setUp(t, (url, path) => ({
    AWS_CONTAINER_CREDENTIALS_FULL_URI: `${url}/v1/credentials?id=1`,
    AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: path,
  }));
  writeFileSync(file, "two\nlines");
  await assert.rejects(use(), /the token for .* is not one line/);
  writeFileSync(file, "pod-token\n");
  assert.equal(await use(), "KEY1 token1");
  const [first] = requests;
  assert.deepEqual(
    [first?.url, first?.headers.authorization],
    ["/v1/credentials?id=1", "pod-token"],
  );
});

test("instance metadata: not allowed, or disabled → never contacted", async (t) => {
  const unasked = await setUp(t, () => ({}));
  await assert.rejects(unasked.use(), { code: "EACCES", message: /no credentials found.*--flag$/ });
  const disabled = await setUp(t, () => ({ AWS_EC2_METADATA_DISABLED: "true" }), true);
  await assert.rejects(disabled.use(), /unset AWS_EC2_METADATA_DISABLED$/);
  assert.deepEqual([unasked.requests, disabled.requests], [[], []]);
});

test("instance metadata: allowed → IMDSv2", async (t) => {
  const { use, requests } = await setUp(t, () => ({}), true);
  assert.equal(await use(), "KEY1 token1");
  assert.deepEqual(
    requests
      .slice(0, 3)
      .map(({ method, url, headers }) => [method, url, headers["x-aws-ec2-metadata-token"]]),
    [
      ["PUT", "/latest/api/token", undefined],
      ["GET", "/latest/meta-data/iam/security-credentials/", "session"],
      ["GET", "/latest/meta-data/iam/security-credentials/role", "session"],
    ],
  );
});

test("instance metadata: expired credentials, then an outage → they stay in use", async (t) => {
  const { use, state } = await setUp(t, () => ({}), true);
  state.lifetimeMs = -HOUR_MS;
  assert.deepEqual([await use(), await use()], ["KEY1 token1", "KEY1 token1"]);
  state.refusal = { status: 503 };
  state.nowMs += HOUR_MS;
  assert.equal(await use(), "KEY1 token1");
});

test("instance metadata: no session, or a role that cannot be assumed → the cause", async (t) => {
  const { use, state } = await setUp(t, () => ({}), true);
  state.refusal = { status: 504 };
  await assert.rejects(use(), /HttpPutResponseHopLimit/);
  state.refusal = { body: '{"Code":"AssumeRoleUnauthorizedAccess"}' };
  await assert.rejects(use(), /no credentials \(AssumeRoleUnauthorizedAccess\)/);
});
