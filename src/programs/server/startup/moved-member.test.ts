import assert from "node:assert/strict";
import { mkdirSync, rmSync } from "node:fs";
import { test } from "node:test";
import { fakeLogger } from "#fakes";
import { openHttpClient } from "#host";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { resolveConfig } from "../config/server-config.ts";
import { checkAddress } from "./moved-member.ts";

const [OLD, NEW, OTHER] = ["http://127.0.0.1:1", "http://127.0.0.1:2", "http://127.0.0.1:3"];

test("checkAddress: a new peer URL → a sole member records its index, and one with peers needs consent", async (t) => {
  const directory = temporaryDirectory("moved");
  mkdirSync(`${directory}/member`);
  const http = openHttpClient({});
  t.after(() => http.close());
  const start = async (
    url: string,
    stored: string[],
    lastIndex: number,
    callers: string[] = [],
  ) => {
    const flags = { "data-dir": directory, "initial-advertise-peer-urls": url };
    const { config } = resolveConfig(new Map(Object.entries(flags)));
    const members = stored.map((one, at) => ({
      ...{ id: BigInt(at + 1), name: one, peerUrls: [one], clientUrls: [], isLearner: false },
    }));
    const starting = { config, logger: fakeLogger(), isAgent: false };
    const known = { clusterId: 9n, id: 1n, members };
    const record = await checkAddress(starting, known, {
      http,
      isForced: false,
      callers: (id) => (id === 1n ? callers : []),
    });
    const { service, close } = record({ core: { storage: { lastIndex: () => lastIndex } } });
    await close?.run();
    return service.movedAtIndex;
  };
  assert.equal(await start(OLD, [OLD], 10), undefined);
  assert.equal(await start(OLD.replace("http:", "https:"), [OLD], 20), undefined);
  assert.equal(await start(NEW, [OLD], 30), 30);
  assert.equal(await start(NEW, [OLD], 40), 30);
  await assert.rejects(start(OLD, [NEW, OTHER], 50), /may be a copy.*delete \S+address\.json/);
  await assert.rejects(start(OLD, [NEW, OTHER], 50, ["http://127.0.0.1:4"]), /may be a copy/);
  // A peer that calls shows that the listed URL still leads here.
  assert.equal(await start(OLD, [NEW, OTHER], 50, [OTHER]), 30);
  await assert.rejects(start("http://127.0.0.1:5", [NEW, OTHER], 50), /may be a copy/);
  rmSync(`${directory}/member/address.json`);
  assert.equal(await start(OLD, [NEW, OTHER], 60), undefined);
});
