/** Traefik takes its routes from Holdfast, and watches them. Long suite only. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { connect } from "#client";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { freePort } from "../../support/harness/ports.ts";
import {
  Background,
  poll,
  probe,
  start,
  temporaryDirectory,
  UNDER_TEST,
} from "../../support/harness/process.ts";
import { skipWithout } from "../../support/harness/programs.ts";

const ROUTER = "traefik/http/routers/shop/";
const BACKEND = "traefik/http/services/shop/loadbalancer/servers/0/url";

/** Returns the URL of a web server that responds with `name`. */
async function startBackend(t: TestContext, name: string): Promise<string> {
  const port = await freePort();
  const backend = createServer((_, response) => response.end(name)).listen(port, "127.0.0.1");
  t.after(() => backend.close().closeAllConnections());
  await once(backend, "listening");
  return `http://127.0.0.1:${port}`;
}

test("Traefik: a route is changed and removed → requests follow it, also after a restart", {
  skip: SKIP_UNLESS_LONG || skipWithout("traefik"),
}, async (t) => {
  const dataDirectory = temporaryDirectory("traefik-member");
  let server = await start(UNDER_TEST, { dataDirectory });
  t.after(() => server.dispose());
  const client = connect({ endpoints: [server.url] });
  t.after(() => client.close());
  const [blue, green] = [await startBackend(t, "blue"), await startBackend(t, "green")];
  await client.kv.put(`${ROUTER}rule`, "PathPrefix(`/shop`)");
  await client.kv.put(`${ROUTER}service`, "shop");
  await client.kv.put(BACKEND, blue);

  const address = `127.0.0.1:${await freePort()}`;
  // Without a file of its own, Traefik would prefer the machine's to any flags.
  const file = join(temporaryDirectory("traefik"), "traefik.yaml");
  const config = {
    global: { checkNewVersion: false, sendAnonymousUsage: false },
    entryPoints: { web: { address } },
    providers: { etcd: { endpoints: [server.address] }, providersThrottleDuration: "10ms" },
  };
  writeFileSync(file, JSON.stringify(config));
  const traefik = new Background("traefik", [`--configFile=${file}`]);
  t.after(() => traefik.end());
  const responds = async (expected: string): Promise<void> => {
    let last = "";
    const isExpected = async (): Promise<boolean> => {
      const response = await probe(`http://${address}/shop`);
      last = `${response?.status} ${response?.body.trim()}`;
      return last === expected;
    };
    await poll(`Traefik responds with ${expected}`, isExpected).catch((cause: unknown) => {
      throw new Error(`the last response was ${last}\n${traefik.stdout}`, { cause });
    });
  };

  await responds("200 blue");
  await client.kv.put(BACKEND, green);
  await responds("200 green");

  await server.kill();
  server = await start(UNDER_TEST, { dataDirectory, ports: server.ports });
  await client.kv.put(BACKEND, blue);
  await responds("200 blue");

  await client.kv.delete(ROUTER, { prefix: true });
  await responds("404 404 page not found");
});
