/** Members that find each other through a v3 discovery service. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { connect } from "#client";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import {
  http,
  type Kind,
  type Server,
  type StartOptions,
  start,
} from "../../support/harness/process.ts";

const SIZE_KEY = "/_etcd/registry/t/_config/size";
const { skip } = etcdBinaries("3.7");

async function launch(t: TestContext, kind: Kind, options: StartOptions = {}): Promise<Server> {
  const server = await start(kind, { series: "3.7", ...options });
  t.after(() => server.dispose());
  return server;
}

function discovering(name: string, endpoint: string, ...more: string[]): StartOptions {
  const service = ["--discovery-token=t", `--discovery-endpoints=${endpoint}`];
  return {
    flags: [`--name=${name}`, "--initial-cluster=", ...service, ...more],
    isReadyAwaited: false,
  };
}

function clientOf(t: TestContext, { url }: Server) {
  const client = connect({ endpoints: url });
  t.after(() => client.close());
  return client;
}

test("discovery: beside etcd → one cluster, which refuses a fourth member and outlives the service", {
  skip,
}, async (t) => {
  const service = await launch(t, "holdfast");
  await clientOf(t, service).kv.put(SIZE_KEY, "3");
  const a = await launch(t, "holdfast", discovering("a", service.url));
  await a.says("waiting for peers from discovery service");
  const b = await launch(t, "etcd", discovering("b", service.url));
  const c = await launch(t, "holdfast", discovering("c", service.address));
  await Promise.all([a, b, c].map((member) => member.ready()));
  await clientOf(t, b).kv.put("key", "value");

  const fourth = await launch(t, "holdfast", discovering("d", service.url));
  assert.equal((await fourth.exited).code, 1);
  assert.match(fourth.log, /cluster is full.*member add/);

  await service.kill();
  await a.kill();
  const { ports, dataDirectory } = a;
  const again = await launch(t, "holdfast", {
    ...discovering("a", service.url),
    ports,
    dataDirectory,
  });
  await again.ready();
  assert.equal(String((await clientOf(t, again).kv.get("key")).kvs[0]?.value), "value");
  await again.kill();
});

test("discovery: the service is down, and needs a password → says so, and goes on once it is up", async (t) => {
  const service = await launch(t, "holdfast", { flags: ["--bcrypt-cost=4"] });
  await clientOf(t, service).kv.put(SIZE_KEY, "1");
  for (const [path, body] of Object.entries({
    "user/add": { name: "root", password: "se:cret" },
    "user/grant": { user: "root", role: "root" },
    enable: {},
  })) {
    const response = await http(`${service.url}/v3/auth/${path}`, "POST", JSON.stringify(body));
    assert.equal(response.status, 200, response.body);
  }
  const stranger = await launch(
    t,
    "holdfast",
    discovering("x", service.url, "--discovery-user=root:no"),
  );
  assert.equal((await stranger.exited).code, 1);
  assert.match(stranger.log, /authentication failed.*--discovery-password/);

  await service.stop();
  const flags = ["--discovery-user=root:se:cret", "--discovery-request-timeout=1s"];
  const member = await launch(t, "holdfast", discovering("a", service.url, ...flags));
  await member.says(/cannot use the discovery service.*refused/i);
  const again = await launch(t, "holdfast", {
    ports: service.ports,
    dataDirectory: service.dataDirectory,
  });
  await member.ready();
  assert.doesNotMatch(member.log, /se:cret/);
  await again.kill();
});
