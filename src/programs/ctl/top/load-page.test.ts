import assert from "node:assert/strict";
import { test } from "node:test";
import { type ClusterReader, LOAD_COLUMNS, type LoadColumn, pollLoad } from "#health-report";
import { loadJson, loadPage, type LoadView } from "./load-page.ts";

const ZERO = {
  ...{ requests: 0, failed: 0, bytesIn: 0, bytesOut: 0 },
  ...{ events: 0, watches: 0, timeMs: 0, waitMs: 0 },
};
const NOT_FOUND = "404 page not found\n";
const SCREEN = { title: "12:00", columns: 200, lines: 50 };

function viewOf(sort: string, more: Partial<LoadView> = {}): LoadView {
  const column = LOAD_COLUMNS.find(({ name }) => name === sort) as LoadColumn;
  return { by: "client", seconds: 10, agoSeconds: 0, sort: column, limit: 30, ...more };
}

function counted(
  seconds: number,
  rows: Record<string, Partial<typeof ZERO>>,
  requests = 0,
): string {
  const list = Object.entries(rows).map(([name, counts]) => ({ name, ...ZERO, ...counts }));
  return JSON.stringify({ seconds, rows: list, other: { ...ZERO, requests } });
}

/** Each member's load page and version page. A member without pages refuses connections. */
function poll(pages: readonly (readonly string[])[]) {
  const header = { clusterId: 9n, memberId: 1n, revision: 1, raftTerm: 1 };
  const members = pages.map((_, at) => ({
    ...{ id: BigInt(at + 1), name: `m${at + 1}`, isLearner: false },
    ...{ peerUrls: [], clientUrls: [`http://${at}`] },
  }));
  const reader: Pick<ClusterReader, "list" | "get"> = {
    list: async () => ({ header, members }),
    get: async (url) => {
      const page = pages[Number(url.split("/")[2])]?.[url.endsWith("/version") ? 1 : 0];
      if (page === undefined) throw new Error("connection refused");
      return page;
    },
  };
  return pollLoad(reader as ClusterReader, [], viewOf("time"));
}

const TWO_MEMBERS = [
  [counted(10, { api: { requests: 1_000, timeMs: 25_000 }, web: { bytesOut: 5e7 } }, 50)],
  [counted(5, { api: { requests: 100, watches: 7 }, cron: { requests: 5 } })],
];

test("top --by: adds up the members' rates, sorts, and puts rows beyond the limit in (other)", async () => {
  const load = await poll(TWO_MEMBERS);
  const lines = loadPage(load, viewOf("time", { limit: 2 }), SCREEN).split("\n");
  assert.deepEqual(lines, [
    "12:00  last 10s; 2 of 2 members; sorted by time",
    "",
    "CLIENT   REQ/S  FAIL/S  IN/S   OUT/S  WATCHES  EVENTS/S  TIME/S  WAIT/S",
    "api        120       0   0 B     0 B        7         0   2.5 s    0 ms",
    "web          0       0   0 B  5.0 MB        0         0    0 ms    0 ms",
    "(other)    6.0       0   0 B     0 B        0         0    0 ms    0 ms",
    "(total)    126       0   0 B  5.0 MB        7         0   2.5 s    0 ms",
    "",
  ]);
  const { rows, total } = JSON.parse(loadJson(load, viewOf("out")));
  assert.deepEqual([rows[0].name, rows[0].bytesOutPerSecond], ["web", 5e6]);
  assert.equal(total.requestsPerSecond, 126);
});

test("top --by: says why a member's load is missing", async () => {
  const load = await poll([
    [counted(2, {})],
    [],
    [NOT_FOUND, '{"etcdserver":"3.5.21"}'],
    [NOT_FOUND, '{"etcdserver":"3.7.1","holdfast":"0.2.0"}'],
    ['{"seconds":"many"}'],
  ]);
  assert.deepEqual(loadPage(load, viewOf("time"), SCREEN).match(/^!.*/gm), [
    "! m1: it started recently, and has counted 2 s of this period",
    "! m2: it does not respond: connection refused",
    "! m3: it runs etcd 3.5.21, which does not count its load",
    "! m4: it runs Holdfast 0.2.0, which does not count its load",
    '! m5: it responds with: {"seconds":"many"}',
  ]);
});

test("top --by: long names and terminal escapes on a small screen → the page fits, without escapes", async () => {
  const names = Array.from({ length: 40 }, (_, at) => `\x1b[2J\x9b\u202e${"x".repeat(100)}${at}`);
  const rows = Object.fromEntries(names.map((name) => [name, { requests: 10 }]));
  const load = await poll([[counted(10, rows)], ["\x1b[2J"]]);
  const page = loadPage(load, viewOf("time"), { ...SCREEN, columns: 80, lines: 24, footer: "q" });
  const lines = page.split("\n");
  assert.equal(lines.length, 24);
  assert.ok(lines.every((line) => line.length <= 80 && !/\p{C}/u.test(line)));
  assert.match(lines[3] ?? "", /…x+0 +1\.0 .* 0 ms$/);
});
