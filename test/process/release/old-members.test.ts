/** Runs the current ctl against earlier releases, whose only repair status page is /care. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ctl } from "../../support/harness/ctl.ts";
import { SKIP_UNLESS_LONG } from "../../support/harness/long-suite.ts";
import { temporaryDirectory } from "../../support/harness/process.ts";
import {
  checkOutRelease,
  type Release,
  RELEASES,
  skipWithoutRelease,
} from "../../support/harness/release.ts";
import { startMembers } from "./cluster.ts";

for (const release of Object.keys(RELEASES) as Release[]) {
  const skip = SKIP_UNLESS_LONG || skipWithoutRelease(release);

  test(`health and repair log: work against a member of ${release}`, { skip }, async (t) => {
    const [directory, checkout] = [temporaryDirectory("old-member"), checkOutRelease(release)];
    for (const server of await startMembers({ directory, names: ["m1"], checkout })) {
      t.after(() => server.stop());
      for (const words of [["health"], ["repair", "log"]]) {
        const { code, stderr } = await ctl([`--endpoints=${server.url}`, ...words]);
        assert.equal(code, 0, stderr);
      }
    }
  });
}
