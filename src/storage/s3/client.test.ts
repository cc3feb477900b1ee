/** Responses that MinIO does not give, from mocks on loopback; TLS and proxies. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { test, type TestContext } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import {
  chunksOf,
  type MockRequest,
  type MockResponse,
  openStore,
  readAll,
  startMock,
} from "../../../test/support/fixtures/s3-store.ts";
import { Pki } from "../../../test/support/harness/pki.ts";
import { ACCESS_KEY, s3Env, SECRET_KEY } from "../../../test/support/harness/s3.ts";
import { Failure } from "./failure.ts";
import { partBytesFor } from "./upload.ts";
import { retryDelayMs } from "./waiting.ts";

const MIB = 1024 * 1024;

async function setUp(t: TestContext, respond: (request: MockRequest) => MockResponse) {
  const { url, requests } = await startMock(t, respond);
  const env = { ...s3Env(url), AWS_SESSION_TOKEN: "session/token" };
  return { store: openStore(t, "s3://bucket/p", { env }), requests };
}

function parameter({ url }: MockRequest, name: string): string | null {
  return new URLSearchParams(url.split("?")[1]).get(name);
}

function error(status: number, code: string, more = ""): MockResponse {
  return { status, body: `<Error><Code>${code}</Code>${more}</Error>` };
}

/** A page of a listing. It is the last if `token` is undefined. */
function page(keys: readonly string[], token?: string, more = ""): MockResponse {
  const contents = keys.map((key) => `<Contents><Key>${key}</Key><Size>1</Size></Contents>`);
  const next = `<IsTruncated>true</IsTruncated><NextContinuationToken>${token}</NextContinuationToken>`;
  const tail = token === undefined ? "<IsTruncated>false</IsTruncated>" : next;
  return { body: `<ListBucketResult>${contents.join("")}${more}${tail}</ListBucketResult>` };
}

test("list: empty, failing and unsorted pages → every entry once, sorted", async (t) => {
  const directory = "<CommonPrefixes><Prefix>p/d/</Prefix></CommonPrefixes>";
  const pages = [
    page([], "a+/="),
    page(["p/z", "p/a+%20&amp;"], "b", directory),
    error(500, "InternalError"),
    { body: "<ListBucketResult><Contents>" },
    page([], "c", directory),
    page(["p%2Fm+%2B"], undefined, "<EncodingType>url</EncodingType>"),
  ];
  const { store, requests } = await setUp(t, () => pages.shift() ?? {});
  const { objects, directories } = await store.list("");
  assert.deepEqual([objects.map(({ name }) => name), directories], [["a+%20&", "m +", "z"], ["d"]]);
  assert.deepEqual(
    requests.map((request) => parameter(request, "continuation-token")),
    [null, "a+/=", "b", "b", "b", "c"],
  );
});

test("list: a listing that cannot be completed → an error, never a part of it", async (t) => {
  for (const response of [page(["p/a"], ""), page(["p/a"], "same"), page(["other/a"])]) {
    const { store } = await setUp(t, () => response);
    await assert.rejects(store.list(""), /cannot list s3:\/\/bucket\/p: invalid response/);
  }
});

test("errors below 500 that the SDKs retry, and a 302 with a region → repeated", async (t) => {
  const moved = { status: 302, headers: { "x-amz-bucket-region": "eu-west-3" } };
  const responses = [{ status: 499 }, error(400, "RequestThrottled"), moved, { status: 204 }];
  const { store, requests } = await setUp(t, () => responses.shift() ?? {});
  await store.remove("o");
  assert.match(requests[3]?.headers.authorization ?? "", /\/eu-west-3\/s3\//);
});

test("an endpoint that is a web server → no success, and no ENOENT", async (t) => {
  for (const status of [200, 404]) {
    const { store } = await setUp(t, () => ({ status, body: "<html>Hello</html>" }));
    const expected = { code: "EIO", message: /AWS_ENDPOINT_URL/ };
    await assert.rejects(store.list(""), expected);
    await assert.rejects(store.write("o", chunksOf("x")), expected);
    await assert.rejects(readAll(store, "o"), expected);
  }
});

test("an endpoint that includes the bucket → a listing names the endpoint, and is no ENOENT", async (t) => {
  const { store } = await setUp(t, () => error(404, "NoSuchKey"));
  await assert.rejects(store.list(""), { code: "EIO", message: /remove the bucket's name from/ });
  await assert.rejects(readAll(store, "o"), { code: "ENOENT" });
});

test("read: the server ignores Range → an error, not the wrong bytes", async (t) => {
  const { store } = await setUp(t, () => ({ headers: { etag: '"e"' }, body: "0123" }));
  await assert.rejects(readAll(store, "o", 2), /range from byte 2 was ignored/);
});

test("read: a range is shorter than requested → the rest is requested", async (t) => {
  const { store } = await setUp(t, ({ headers }) => {
    const at = Number(/\d+/.exec(headers.range ?? "")?.[0]);
    return {
      status: 206,
      headers: { etag: "e", "content-range": `bytes ${at}-${at}/4` },
      body: `${at}`,
    };
  });
  assert.equal(String(await readAll(store, "o", 1)), "123");
});

test("read: a slow consumer is no stall, and stopping early closes the connection", async (t) => {
  const server = createServer((_, response) => response.writeHead(200, { etag: "e" }).write("x"));
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const env = {
    ...s3Env(`http://127.0.0.1:${(server.address() as AddressInfo).port}`),
    AWS_MAX_ATTEMPTS: "50",
  };
  const store = openStore(t, "s3://bucket", { env, timing: { stallMs: 100 } });
  let latest: NodeJS.WritableStream | undefined;
  server.on("request", (_, response) => (latest = response));
  const chunks = store.read("o")[Symbol.asyncIterator]();
  await chunks.next();
  const response = latest ?? assert.fail();
  await new Promise((resolve) => response.write("y", resolve));
  await sleep(250);
  assert.equal(String((await chunks.next()).value), "y");
  const closed = once(response, "close");
  await chunks.return?.();
  await closed;
});

test("region: a redirect or a rejected signature names it → used from then on", async (t) => {
  for (const response of [
    { ...error(301, "PermanentRedirect"), headers: { "x-amz-bucket-region": "eu-west-1" } },
    error(400, "AuthorizationHeaderMalformed", "<Region>eu-west-1</Region>"),
  ]) {
    const { store, requests } = await setUp(t, ({ headers }) =>
      headers.authorization?.includes("/eu-west-1/s3/") ? { status: 204 } : response,
    );
    await store.remove("a");
    await store.remove("b");
    assert.equal(requests.length, 3);
  }
});

test("region: a redirect to another server → not followed", async (t) => {
  const other = await startMock(t, () => ({ status: 204 }));
  const { store } = await setUp(t, () => ({ status: 307, headers: { location: other.url } }));
  await assert.rejects(store.remove("o"), /HTTP 307; check AWS_ENDPOINT_URL and AWS_REGION/);
  assert.deepEqual(other.requests, []);
});

test("remove: a missing object on GCS succeeds, and a locked one is EACCES", async (t) => {
  const responses = [error(404, "NoSuchKey"), error(409, "ObjectLockedByBucketPolicy")];
  const { store } = await setUp(t, () => responses.shift() ?? {});
  await store.remove("o");
  await assert.rejects(store.remove("o"), { code: "EACCES", message: /retention/ });
});

test("removeUnfinished: paged uploads, one of them already gone → all aborted", async (t) => {
  const { store, requests } = await setUp(t, (request) => {
    if (request.method === "DELETE") return error(404, "NoSuchUpload");
    const isFirst = parameter(request, "upload-id-marker") === null;
    const upload = `<Upload><Key>p/d/o</Key><UploadId>${isFirst ? 1 : 2}</UploadId></Upload>`;
    const next = `<IsTruncated>${isFirst}</IsTruncated><NextKeyMarker>p/d/o</NextKeyMarker><NextUploadIdMarker>1</NextUploadIdMarker>`;
    return { body: `<ListMultipartUploadsResult>${upload}${next}</ListMultipartUploadsResult>` };
  });
  await store.removeUnfinished("d");
  assert.deepEqual(
    requests.map(({ url }) => url),
    [
      "/bucket/?uploads=&prefix=p%2Fd%2F",
      "/bucket/?uploads=&prefix=p%2Fd%2F&key-marker=p%2Fd%2Fo&upload-id-marker=1",
      "/bucket/p/d/o?uploadId=1",
      "/bucket/p/d/o?uploadId=2",
    ],
  );
});

test("secrets: the service echoes the request → none in the error or the log", async (t) => {
  const { store, requests } = await setUp(t, ({ headers }) => {
    const echo = `${headers.authorization}\n${String(headers["x-amz-security-token"])} ${SECRET_KEY}`;
    return error(500, "InternalError", `<Message>${echo}</Message>`);
  });
  const failure = await store.list("").then(() => assert.fail(), String);
  const text = `${failure} ${store.logged.join()}`;
  assert.match(failure, /Credential=\[redacted\].*Signature=\[redacted\]/);
  const signatures = requests.map(({ headers }) => headers.authorization?.slice(-64) ?? "");
  for (const secret of [ACCESS_KEY, SECRET_KEY, "session/token", ...signatures]) {
    assert.ok(!text.includes(secret), secret);
  }
});

test("TLS and proxies: a private CA, a tunnel, and a proxy's password kept out of errors", async (t) => {
  const pki = new Pki();
  const { certFile, keyFile } = pki.issue("s3", ["s3.localhost"]);
  const pair = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
  const server = createTlsServer(pair, (_, response) => response.writeHead(204).end());
  const tunnels: string[] = [];
  const proxy = createServer().on("connect", ({ url = "", headers }, socket) => {
    tunnels.push(url);
    socket.on("error", () => socket.destroy());
    if (headers["proxy-authorization"] !== `Basic ${btoa("user:right")}`) {
      return void socket.end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
    }
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    const upstream = connect(port, "127.0.0.1").on("error", () => socket.destroy());
    socket.pipe(upstream).pipe(socket);
  });
  const [port = 0, proxyPort] = await Promise.all(
    [server, proxy].map(async (listener) => {
      await once(listener.listen(0, "127.0.0.1"), "listening");
      t.after(() => listener.close());
      return (listener.address() as AddressInfo).port;
    }),
  );
  const remove = (host: string, env: object): Promise<void> =>
    openStore(t, "s3://bucket", { env: { ...s3Env(`https://${host}`), ...env } }).remove("o");
  const trusted = { AWS_CA_BUNDLE: pki.caFile, https_proxy: `user:right@127.0.0.1:${proxyPort}` };

  // Node.js's switch must not turn any check off.
  process.env["NODE_TLS_REJECT_UNAUTHORIZED"] = "0";
  t.after(() => delete process.env["NODE_TLS_REJECT_UNAUTHORIZED"]);
  const untrusted = `https://127.0.0.1:${port}`;
  for (const url of ["http://s3.localhost", "https://s3.localhost"]) {
    const env = { ...s3Env(url), http_proxy: untrusted, https_proxy: untrusted };
    await assert.rejects(openStore(t, "s3://bucket", { env }).remove("o"), /certificate/);
  }
  await assert.rejects(remove(`127.0.0.1:${port}`, {}), /is not trusted: .* AWS_CA_BUNDLE/);
  await assert.rejects(remove(`127.0.0.1:${port}`, { AWS_CA_BUNDLE: keyFile }), /no certificate/);
  await assert.rejects(remove(`127.0.0.1:${proxyPort}`, trusted), /this port serves HTTPS/);
  await remove(`127.0.0.1:${port}`, trusted);
  assert.deepEqual(tunnels, []);
  await remove(`s3.localhost:${port}`, trusted);
  assert.deepEqual(tunnels, [`s3.localhost:${port}`]);
  const secureProxy = createTlsServer(pair).on("connect", proxy.listeners("connect")[0]);
  await once(secureProxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => secureProxy.close());
  const https_proxy = `https://user:right@127.0.0.1:${secureProxy.address().port}`;
  await remove(`s3.localhost:${port}`, { ...trusted, https_proxy });
  process.env["SSL_CERT_FILE"] = pki.caFile;
  t.after(() => delete process.env["SSL_CERT_FILE"]);
  await remove(`s3.localhost:${port}`, { https_proxy });
  const refused = { ...trusted, https_proxy: `http://user:wrong@127.0.0.1:${proxyPort}` };
  await assert.rejects(remove(`s3.localhost:${port}`, refused), /^(?!.*wrong).*407/);
});

test("write: a source that never waits → the event loop runs after each MiB", async (t) => {
  const { store } = await setUp(t, () => ({ headers: { etag: "e" } }));
  async function* source(): AsyncGenerator<Uint8Array> {
    for (let count = 0; count < 2; count += 1) {
      let hasRun = false;
      setImmediate(() => (hasRun = true));
      yield Buffer.alloc(MIB);
      assert.ok(hasRun);
    }
  }
  await store.write("o", source());
});

test("partBytesFor: twice the estimate fits into 10 000 parts", () => {
  assert.deepEqual([0, 30e9, 100e9].map(partBytesFor), [8 * MIB, 8 * MIB, 20 * MIB]);
});

test("backoffMs: doubles with jitter up to 20 s, and obeys throttling and Retry-After", () => {
  const delay = (traits: object, attempt: number, jitter: number): number =>
    retryDelayMs(new Failure("", traits), attempt, 250, jitter);
  assert.deepEqual(
    [delay({}, 1, 0), delay({}, 1, 1), delay({}, 3, 1), delay({}, 99, 1)],
    [125, 250, 1000, 20_000],
  );
  assert.equal(delay({ isThrottled: true }, 1, 1), 1000);
  assert.deepEqual(
    [3000, 1e9].map((retryAfterMs) => delay({ retryAfterMs }, 1, 0)),
    [3000, 20_000],
  );
});

test("write: a policy demands encryption → met by whole and multipart uploads, or else named", async (t) => {
  const header = "x-amz-server-side-encryption";
  const { url, requests } = await startMock(t, (request) => {
    const isAsked = request.headers[header] !== undefined;
    if (parameter(request, "uploadId") === null) {
      if (!isAsked) return error(403, "AccessDenied");
    } else if (isAsked) return error(400, "InvalidArgument");
    // With KMS, an ETag is no MD5.
    if (request.method === "PUT") return { headers: { etag: "opaque" } };
    const root = `${isAsked ? "Initiate" : "Complete"}MultipartUploadResult`;
    return { body: `<${root}><UploadId>u</UploadId></${root}>` };
  });
  const write = (env: object, bytes: number): Promise<void> =>
    openStore(t, "s3://bucket", { env: { ...s3Env(url), ...env } }).write(
      "o",
      chunksOf(Buffer.alloc(bytes)),
    );
  await write({ AWS_S3_SSE: "AES256" }, 1);
  await write({ AWS_S3_SSE_KMS_KEY_ID: "alias/k" }, 8 * MIB + 1);
  assert.deepEqual(
    requests.map(({ headers }) => [headers[header], headers[`${header}-aws-kms-key-id`]].join("")),
    ["AES256", "aws:kmsalias/k", "", "", ""],
  );
  assert.match(requests[0]?.headers.authorization ?? "", /SignedHeaders=\S*server-side-encryption/);
  await assert.rejects(write({}, 1), /AccessDenied.* set AWS_S3_SSE /);
});

test("write: the service reads for longer than the limit on silence → one attempt, with progress", {
  skip: process.platform !== "linux",
}, async (t) => {
  let attempts = 0;
  async function readSlowly(request: AsyncIterable<Buffer>): Promise<void> {
    attempts += 1;
    // Most of the body waits in the kernel, so that no write completes meanwhile.
    for await (const chunk of request) await sleep(chunk.length / 600);
  }
  const server = createServer((request, response) => {
    void readSlowly(request).then(() => response.writeHead(200, { etag: "e" }).end());
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close());
  const env = s3Env(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  const store = openStore(t, "s3://bucket", { env, timing: { stallMs: 3_000 } });
  let reports = 0;
  await store.write("o", chunksOf(Buffer.alloc(3 * MIB)), 0, () => (reports += 1));
  assert.equal(attempts, 1);
  assert.ok(reports > 0);
});
