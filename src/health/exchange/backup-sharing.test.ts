import assert from "node:assert/strict";
import { test } from "node:test";
import { backupSharingFindings } from "./backup-sharing.ts";

/** For each of the voters a, b, c and d: whose backups it sees, and after a colon its path. */
function reported(layout: string): string {
  const hosts = layout.split(" ").map((word, at) => {
    const [seen = "", path = "/backup"] = word.split(":");
    const name = "abcd".charAt(at);
    const backupDirectory = { path, memberIds: seen.split("") };
    return { name, member: { id: name, status: { isLearner: false } }, backupDirectory };
  });
  return backupSharingFindings(hosts)
    .map(({ member }) => member)
    .join();
}

test("backup sharing: a host never had the mount, or has lost it → that host is reported", () => {
  assert.deepEqual(["ab ab c", "abc b abc", "a c c"].map(reported), ["c", "b", "a"]);
});

test("backup sharing: one share, two, none, another path, or no backup yet → nothing", () => {
  const layouts = [
    "abc abc abc",
    "ab ab cd cd",
    "a b c",
    "abc b c",
    "ab ab c:/own",
    "ab ab ",
    "a a a",
    "abc ab ab",
  ];
  for (const layout of layouts) assert.equal(reported(layout), "", layout);
});
