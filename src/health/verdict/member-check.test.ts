import assert from "node:assert/strict";
import { test } from "node:test";
import type { ListedMember } from "./answers.ts";
import { checkMember, clusterVerdict, type HealthStatus } from "./member-check.ts";

const MEMBER: ListedMember = {
  id: 0x7432a80b1896e97n,
  name: "etcd_2",
  peerUrls: ["https://10.10.1.12:2380"],
  clientUrls: ["https://10.10.1.12:2379"],
  isLearner: false,
};
const REFUSED = "dial tcp 10.10.1.12:2379: connect: connection refused";

/** The output for a member that serves `pages`. A page that starts with "!" is a request error. */
async function printed(pages: Record<string, string>, minor = 7, member = MEMBER): Promise<string> {
  const get = (url: string): Promise<string> => {
    const page = pages[url] ?? "!no page";
    return page.startsWith("!") ? Promise.reject(new Error(page.slice(1))) : Promise.resolve(page);
  };
  return (await checkMember(member, { minor, get })).lines.join("");
}

const URL = "https://10.10.1.12:2379/health";

test("checkMember: a healthy response → healthy, with the ID printed without leading zeros", async () => {
  const line =
    "member 7432a80b1896e97 is healthy: got healthy result from https://10.10.1.12:2379\n";
  const pages = ['{"health":"true"}', '{"health": "true"}', '{"health":true}'];
  pages.push('{"health":"true","reason":""}');
  for (const page of pages) assert.equal(await printed({ [URL]: page }), line, page);
});

test("checkMember: a member without a leader → unhealthy", async () => {
  const line =
    "member 7432a80b1896e97 is unhealthy: got unhealthy result from https://10.10.1.12:2379\n";
  for (const page of ['{"health":"false","reason":"RAFT NO LEADER"}', '{"health":false}']) {
    assert.equal(await printed({ [URL]: page }), line, page);
  }
});

test("checkMember: connection refused → unreachable, worded as in the selected etcdctl version", async () => {
  const last =
    "member 7432a80b1896e97 is unreachable: [https://10.10.1.12:2379] are all unreachable\n";
  const begin =
    "failed to check the health of member 7432a80b1896e97 on https://10.10.1.12:2379: Get ";
  assert.equal(
    await printed({ [URL]: `!${REFUSED}` }, 2),
    `${begin}${URL}: dial tcp 10.10.1.12:2379: getsockopt: connection refused\n${last}`,
  );
  assert.equal(await printed({ [URL]: `!${REFUSED}` }, 4), `${begin}"${URL}": ${REFUSED}\n${last}`);
});

test("checkMember: the verdict comes from the first client URL that responds", async () => {
  const clientUrls = ["http://a:1", "http://b:2", "http://c:3"];
  const text = await printed(
    { "http://a:1/health": "!EOF", "http://b:2/health": '{"health":"false"}' },
    7,
    { ...MEMBER, clientUrls },
  );
  assert.equal(
    text,
    'failed to check the health of member 7432a80b1896e97 on http://a:1: Get "http://a:1/health": EOF\n' +
      "member 7432a80b1896e97 is unhealthy: got unhealthy result from http://b:2\n",
  );
});

test("checkMember: a response that is not a health page → unreachable", async () => {
  for (const page of ["", "<html>", "null", "[]", '{"health":7}', "{}"]) {
    const text = await printed({ [URL]: page });
    assert.match(text, /^failed to check .*\nmember .* are all unreachable\n$/, page);
  }
});

test("checkMember: a member that never started is reported as having no published client URLs", async () => {
  assert.equal(
    await printed({}, 7, { ...MEMBER, clientUrls: [] }),
    "member 7432a80b1896e97 is unreachable: no available published client urls\n",
  );
});

test("clusterVerdict: one healthy member is enough up to etcdctl 3.2, and all are needed since 3.3", () => {
  const cases: [HealthStatus[], string, string][] = [
    [["healthy", "healthy"], "healthy", "healthy"],
    [["healthy", "unreachable"], "healthy", "degraded"],
    [["healthy", "unpublished", "unhealthy"], "healthy", "degraded"],
    [["unhealthy", "unreachable"], "unhealthy", "unavailable"],
  ];
  for (const [verdicts, old, now] of cases) {
    for (const [minor, word] of [
      [2, old],
      [3, now],
      [7, now],
    ] as const) {
      assert.equal(clusterVerdict(verdicts, minor), word);
    }
  }
});
