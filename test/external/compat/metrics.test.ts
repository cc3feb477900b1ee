/** The names on etcd's /metrics page against Holdfast's. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { METHODS, TestClient } from "../../support/harness/client.ts";
import { etcdBinaries } from "../../support/harness/etcd-binaries.ts";
import { http, type Kind, ROOT, start } from "../../support/harness/process.ts";

async function exportedBy(kind: Kind): Promise<string[]> {
  const server = await start(kind, { series: "3.7" });
  const client = new TestClient(server.address);
  try {
    await client.must(METHODS.put, { key: Buffer.from("k") });
    await client.must(METHODS.range, { key: Buffer.from("k") });
    const { body } = await http(`${server.url}/metrics`);
    return body.match(/(?<=^# TYPE )(?:etcd|grpc|os)_\w+/gm) ?? [];
  } finally {
    client.close();
    await server.dispose();
  }
}

test("metrics: each that etcd exports → exported too, or listed as absent (HT-06)", {
  skip: etcdBinaries("3.7").skip,
}, async () => {
  const page = readFileSync(join(ROOT, "docs/reference/metrics.md"), "utf8");
  const rows = page.slice(page.indexOf("## Absent")).match(/^- `[^:]+/gm) ?? [];
  const patterns = rows.flatMap((row) => row.match(/[\w*]+/g) ?? []);
  const absent = new RegExp(`^(?:${patterns.join("|").replaceAll("*", ".*")})$`);
  const [theirs, ours] = await Promise.all([exportedBy("etcd"), exportedBy("holdfast")]);
  assert.ok(theirs.includes("etcd_server_has_leader"));
  assert.deepEqual(
    theirs.filter((name) => !ours.includes(name) && !absent.test(name)),
    [],
  );
  assert.deepEqual(
    ours.filter((name) => absent.test(name)),
    [],
  );
});
