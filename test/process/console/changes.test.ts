/** The list of recent changes, on Holdfast and on etcd. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { op } from "#client";
import { hasEtcd, start } from "../../support/harness/process.ts";
import { clientOf, consoleOf } from "./browser.ts";

for (const kind of ["holdfast", "etcd"] as const) {
  const skip = kind === "etcd" && !hasEtcd() && "etcd is not installed";
  test(`console on ${kind}: the changes are listed once each, back to the compaction`, {
    skip,
  }, async (t) => {
    const server = await start(kind);
    const running = await consoleOf([server.address]);
    const client = clientOf([server.address]);
    t.after(async () => {
      client.close();
      await running.close();
      await server.dispose();
    });
    const listed = async (prefix: string) => {
      const revisions: number[] = [];
      for (let window = { last: 0, width: 0 }; ;) {
        const body = JSON.stringify({ prefix, ...window });
        const init = { method: "POST", headers: { origin: running.url }, body };
        const step = await (await fetch(`${running.url}/api/changes`, init)).json();
        revisions.push(...step.changes.map(({ revision }) => revision));
        if (step.next === undefined) return { revisions, compacted: step.compacted };
        window = step.next;
      }
    };
    await client.kv.put("rare/a", "1");
    await client.kv.put("rare/a", "2");
    // More events than one window may replay.
    const success = Array.from({ length: 100 }, (_, at) => op.put(`busy/${at}`, ""));
    const txn = () => client.kv.commit({ compare: [], success, failure: [] });
    await Promise.all(Array.from({ length: 70 }, txn));
    await client.kv.delete("rare/a");
    await Promise.all(Array.from({ length: 250 }, () => client.kv.put("other", "")));
    const busy = Array.from({ length: 70 }, (_, at) => 73 - at);
    assert.deepEqual(await listed("busy/"), { revisions: busy, compacted: undefined });
    assert.deepEqual(await listed("rare/"), { revisions: [74, 3, 2], compacted: undefined });
    await client.kv.compact(3);
    assert.deepEqual(await listed("rare/"), { revisions: [74], compacted: 3 });
  });
}
