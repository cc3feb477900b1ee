/** Long suite: the key list with a million keys in one directory. Times are reported only. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bulkPut } from "../../support/harness/bulk-put.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { start } from "../../support/harness/process.ts";
import { launch, SKIP } from "../../support/harness/chromium.ts";
import { consoleOf, WAIT_MS, WIDE } from "./browser.ts";

const KEYS = 1_000_000;
const GROWTH_BYTES_MAX = 2_000_000;
const skip = SKIP_UNLESS_LONG || SKIP;

test("console: a million keys scroll in constant memory", { skip }, async (t) => {
  const server = await start("holdfast", { flags: ["--max-txn-ops", "5000"] });
  const running = await consoleOf([server.address]);
  const browser = await launch();
  t.after(async () => {
    await browser.close();
    await running.close();
    await server.dispose();
  });
  await bulkPut(`http://${server.address}`, KEYS, (at) => ({ key: `big/${KEYS + at}` }));
  const page = await browser.newPage({ viewport: WIDE });
  page.setDefaultTimeout(WAIT_MS);
  await page.goto(`${running.url}/keys?prefix=big/`);
  await page.waitForSelector(".row");
  const firstMs = await page.evaluate<number>("performance.now()");
  await page.getByText("1,000,000 keys").waitFor();
  const tools = await page.context().newCDPSession(page);
  const heapAfter = async (from: number, to: number): Promise<number> => {
    for (let at = from; at < to; at += 1) {
      await page.evaluate('document.querySelector(".rows").scrollTop += 3200');
      await page.waitForSelector(`.row[href$="${KEYS + at * 100 + 199}"]`, { state: "attached" });
    }
    await tools.send("HeapProfiler.collectGarbage");
    return (await tools.send("Runtime.getHeapUsage")).usedSize;
  };
  const early = await heapAfter(0, 10);
  const late = await heapAfter(10, 60);
  t.diagnostic(`first page after ${Math.round(firstMs)} ms; heap ${early} bytes, then ${late}`);
  assert.ok(late - early < GROWTH_BYTES_MAX);
});
