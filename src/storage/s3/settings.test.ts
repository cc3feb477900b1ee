/** What users type: the URL, the variables and the shared files. Nothing here makes a request. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, mkdirSync, openSync, writeFileSync, writeSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { temporaryDirectory } from "../../../test/support/harness/process.ts";
import { containerUrl, instanceMetadataUrl } from "./credential-services.ts";
import { isS3Url, parseS3Url } from "./location.ts";
import { bucketUrl, type Env, readProfile, type Settings, settingsOf } from "./settings.ts";
import { parseSharedFile, readSettingsFile } from "./shared-files.ts";

async function settings(env: Env, config = "", credentials = ""): Promise<Settings> {
  const HOME = temporaryDirectory("aws-home");
  mkdirSync(`${HOME}/.aws`);
  writeFileSync(`${HOME}/.aws/config`, config);
  writeFileSync(`${HOME}/.aws/credentials`, credentials);
  return settingsOf({ HOME, ...env }, await readProfile({ HOME, ...env }));
}

function parsed(text: Buffer | string): object {
  const sections = [...parseSharedFile(Buffer.from(text), "FILE")];
  return Object.fromEntries(sections.map(([name, values]) => [name, Object.fromEntries(values)]));
}

test("parseS3Url: a bucket with or without a prefix → a literal prefix that ends with /", () => {
  const urls = ["s3://b.c-d", "S3://b.c-d/", "s3://b.c-d/x", "s3://b.c-d/x y/%20#é//"];
  assert.deepEqual(
    urls.map(parseS3Url),
    ["", "", "x/", "x y/%20#é/"].map((prefix) => ({ bucket: "b.c-d", prefix })),
  );
  assert.deepEqual(["s3:/typo", "/mnt/s3://x", "s3"].map(isS3Url), [true, false, false]);
});

test("parseS3Url: a malformed URL → the remedy, and no quotation", () => {
  const cases: [string, RegExp][] = [
    ["s3://", /expected s3:/],
    ["s3:/bucket", /expected s3:/],
    ["s3://id:SECRET@bucket/x", /AWS_SECRET_ACCESS_KEY/],
    ["s3://id:SECRET/rest@bucket/x", /AWS_SECRET_ACCESS_KEY/],
    ["s3://minio:9000/bucket", /AWS_ENDPOINT_URL/],
    ["s3://bucket/x?key=SECRET", /no parameters/],
    ["s3://a b c/x", /bucket name/],
    ["s3://bucket/a//b", /segment/],
    ["s3://bucket/../b", /segment/],
    ["s3://bucket/a\r", /control/],
    [`s3://bucket/${"é".repeat(400)}`, /at most 768 bytes/],
  ];
  for (const [url, expected] of cases) {
    assert.throws(() => parseS3Url(url), expected, url);
    assert.throws(
      () => parseS3Url(url),
      ({ message }: Error) => !/SECRET(?!_)/.test(message),
    );
  }
});

test("shared files: comments, quotes, case, indentation and encodings → the same values", () => {
  const expected = { default: { id: "A", secret: "#a]#b;c=/+" } };
  const plain = "[default]\nid = A\nsecret = #a]#b;c=/+\n";
  for (const text of [
    plain,
    "; note\n[ default ]# note\n  ID=A # note\n\n  # note\n\tSecret: '#a]#b;c=/+'  ; note\nempty = # note",
    "[profile default]\nid = old\n[default]\nid = “A”\nsecret=#a]#b;c=/+",
    `\ufeff${plain.replaceAll("\n", "\r\n")}`,
    Buffer.from(`\ufeff${plain}`, "utf16le"),
    Buffer.from(`# café\n${plain}`, "latin1"),
  ]) {
    assert.deepEqual(parsed(text), expected, String(text));
  }
});

test("shared files: a malformed line → its number, and never its text", () => {
  const expected = 'FILE, line 2: expected "[profile]" or "name = value"';
  assert.throws(() => parsed("[default]\nexport KEY=secret"), { message: expected });
  assert.throws(() => parsed("id = secret"), /line 1: a setting outside any profile/);
  assert.throws(() => parsed(Buffer.from("[a]\nid = é", "latin1")), /line 2: not valid UTF-8/);
});

test("settings: variables override the profile, and a service's endpoint the general one", async () => {
  const config = `[profile p]
region = from-file
endpoint_url = http://general
services = mine
s3 =
  addressing_style = virtual
max_attempts = 2
[services mine]
s3 =
  endpoint_url = http://own
`;
  const show = async (env: Env): Promise<unknown[]> => {
    const found = await settings({ AWS_PROFILE: "p", ...env }, config);
    return [found.region, found.s3Endpoint?.host, found.stsEndpoint.host, found.attemptsMax];
  };
  assert.deepEqual(await show({ AWS_REGION: "" }), ["from-file", "own", "general", 2]);
  const general = { AWS_DEFAULT_REGION: "r1", AWS_ENDPOINT_URL: "https://a\n" };
  assert.deepEqual(await show(general), ["r1", "a", "a", 2]);
  const specific = {
    AWS_REGION: "r2",
    AWS_ENDPOINT_URL_S3: "http://b",
    AWS_ENDPOINT_URL_STS: "http://c",
  };
  assert.deepEqual(await show({ ...general, ...specific }), ["r2", "b", "c", 2]);
  assert.equal((await settings({ AWS_PROFILE: "p" }, config)).addressingStyle, "virtual");
});

test("settings: an invalid value → an error that names the setting", async () => {
  const cases: [Env, RegExp][] = [
    [{ AWS_PROFILE: "typo" }, /no profile "typo" in .*credentials or .*config/],
    [{ AWS_ENDPOINT_URL: "minio:9000" }, /AWS_ENDPOINT_URL is not valid/],
    [{ AWS_ENDPOINT_URL_S3: "https://id:key@host" }, /: AWS_ENDPOINT_URL_S3 is not valid; [^@]*$/],
    [{ AWS_REGION: "host/path" }, /AWS_REGION/],
    [{ AWS_MAX_ATTEMPTS: "0" }, /AWS_MAX_ATTEMPTS/],
    [{ AWS_S3_ADDRESSING_STYLE: "dns" }, /auto, path or virtual/],
    [{ AWS_CONFIG_FILE: "~/.aws" }, /cannot read .*\.aws \(EISDIR\)/],
  ];
  for (const [env, expected] of cases) await assert.rejects(settings(env), expected);
});

test("bucketUrl: the bucket is in the host name only where DNS and certificates allow it", async () => {
  const custom = { AWS_ENDPOINT_URL: "http://host:9000/base" };
  const cases: [Env, string, string, string][] = [
    [{}, "plain", "eu-west-1", "https://plain.s3.eu-west-1.amazonaws.com/"],
    [{}, "dot.ted", "eu-west-1", "https://s3.eu-west-1.amazonaws.com/dot.ted/"],
    [{}, "Old_Name", "us-east-1", "https://s3.us-east-1.amazonaws.com/Old_Name/"],
    [{}, "plain", "cn-north-1", "https://plain.s3.cn-north-1.amazonaws.com.cn/"],
    [{}, "plain", "eusc-de-east-1", "https://plain.s3.eusc-de-east-1.amazonaws.eu/"],
    [custom, "plain", "auto", "http://host:9000/base/plain/"],
    [
      { ...custom, AWS_S3_ADDRESSING_STYLE: "virtual" },
      "plain",
      "auto",
      "http://plain.host:9000/base/",
    ],
  ];
  for (const [env, bucket, region, expected] of cases) {
    assert.equal(bucketUrl(await settings(env), bucket, region).href, expected);
  }
});

test("credential URLs: a container's token goes over plain HTTP only to the host's agent", () => {
  const full = (url: string): string | undefined =>
    containerUrl({ AWS_CONTAINER_CREDENTIALS_FULL_URI: url })?.href;
  assert.equal(full("https://agent.invalid/c"), "https://agent.invalid/c");
  assert.throws(() => full("http://agent.invalid/c"), /must use HTTPS/);
  assert.equal(containerUrl({}), undefined);
  const relative = containerUrl({ AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: "/v2/x" });
  assert.equal(relative?.pathname, "/v2/x");
  const overridden = instanceMetadataUrl({ AWS_EC2_METADATA_SERVICE_ENDPOINT: "http://[::1]:1" });
  assert.equal(overridden.host, "[::1]:1");
});

test("settingsOf: FIPS → the FIPS endpoints of S3 and STS, unless an endpoint is given", async () => {
  const hosts = async (env: Env, config?: string): Promise<string> => {
    const found = await settings(env, config);
    return `${bucketUrl(found, "bkt", found.region).host} ${found.stsEndpoint.host}`;
  };
  const fips = { AWS_USE_FIPS_ENDPOINT: "True" };
  assert.equal(
    await hosts(fips),
    "bkt.s3-fips.us-east-1.amazonaws.com sts-fips.us-east-1.amazonaws.com",
  );
  assert.equal(
    await hosts({ AWS_REGION: "us-gov-west-1" }, "[default]\nuse_fips_endpoint = true"),
    "bkt.s3-fips.us-gov-west-1.amazonaws.com sts.us-gov-west-1.amazonaws.com",
  );
  assert.equal(await hosts({ ...fips, AWS_ENDPOINT_URL: "https://own.test" }), "own.test own.test");
  await assert.rejects(hosts({ ...fips, AWS_REGION: "cn-north-1" }), /unset AWS_USE_FIPS_ENDPOINT/);
  await assert.rejects(hosts({ AWS_USE_FIPS_ENDPOINT: "1" }), /FIPS_ENDPOINT .* true or false/);
});

test("bucketUrl: FIPS with the bucket in the path, which AWS does not serve → refused by name", async () => {
  const fips = { AWS_USE_FIPS_ENDPOINT: "true" };
  const auto = await settings(fips);
  assert.throws(() => bucketUrl(auto, "my.bkt", auto.region), /FIPS .* without dots/);
  const inPath = await settings({ ...fips, AWS_S3_ADDRESSING_STYLE: "path" });
  assert.throws(() => bucketUrl(inPath, "bkt", inPath.region), /AWS_S3_ADDRESSING_STYLE/);
});

test("settingsOf: encryption settings that cannot work → an error that names the variable", async () => {
  await assert.rejects(settings({ AWS_S3_SSE: "kms" }), /AWS_S3_SSE must be AES256, aws:kms/);
  await assert.rejects(settings({ AWS_S3_SSE: "AES256", AWS_S3_SSE_KMS_KEY_ID: "k" }), /no KMS/);
  await assert.rejects(settings({ AWS_S3_SSE_KMS_KEY_ID: "a\nb" }), /KMS_KEY_ID is not valid/);
});

test("readSettingsFile: a pipe whose writer is slow, as with <(sops -d FILE) → all that it writes", async () => {
  const pipe = `${temporaryDirectory("pipe")}/credentials`;
  execFileSync("mkfifo", [pipe]);
  assert.equal((await readSettingsFile(pipe)).length, 0, "without a writer it does not wait");
  const writer = openSync(pipe, "r+");
  writeSync(writer, "[default]\n");
  const reading = readSettingsFile(pipe);
  assert.equal(await Promise.race([reading, sleep(300, "waits")]), "waits");
  writeSync(writer, "region = eu-west-1\n");
  closeSync(writer);
  assert.equal(String(await reading), "[default]\nregion = eu-west-1\n");
});
