import assert from "node:assert/strict";
import { test } from "node:test";
import { NamespaceNetwork, namespacesMissing } from "./network.ts";

const skip = namespacesMissing();

// Regression: the clients of one test wrote to the cluster of another.
test("NamespaceNetwork: two networks ask for the same address range → their addresses differ", {
  skip,
}, async (t) => {
  const hosts = new Set<string>();
  for (const network of [new NamespaceNetwork(7), new NamespaceNetwork(7)]) {
    t.after(() => network.dispose());
    hosts.add((await network.place()).clientHost);
  }
  assert.equal(hosts.size, 2);
});
