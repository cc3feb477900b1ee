/** A cluster for the chart's long tests, created as docs/operating/kubeadm.md says. */
import assert from "node:assert/strict";
import type { TestContext } from "node:test";
import { hostNetwork } from "../../support/harness/hosts.ts";
import { commandsUnder } from "../../support/harness/pages.ts";
import { startTlsFleet } from "../../support/harness/tls-fleet.ts";
import { admitPods, prepareNode } from "./node.ts";

/** Lets all pods fit on one small node. */
export const SMALL = { requests: { cpu: "10m", memory: "64Mi" } };

const DIAGNOSIS = `set +e
  tail -n 20 *.log /var/log/pods/*/*/*.log
  kubectl --request-timeout=10s get pods,pvc,events --all-namespaces`;

function page(heading: string): string {
  return commandsUnder("docs/operating/kubeadm.md", heading);
}

/** `step` runs a subtest that builds on the ones before it. */
export async function startKubernetes(t: TestContext) {
  const boot = await hostNetwork(t);
  const fleet = await startTlsFleet(boot);
  const node = await boot(10);
  let skip: string | false = false;
  const step = (name: string, body: () => Promise<void>): Promise<void> =>
    t.test(name, { skip }, () =>
      body().catch(async (error: unknown) => {
        skip = "an earlier step failed";
        t.diagnostic((await node.try(DIAGNOSIS)).stdout);
        throw error;
      }),
    );

  await step("kubeadm init", async () => {
    await fleet.equip(node);
    await prepareNode(node);
    await node.sh(page("Issue the API server's certificate"));
    await node.sh(page("Create the cluster"));
    assert.match(
      await node.sh(page("Check the external store")),
      /^ok.*\/namespaces\/kube-system$/ms,
    );
    await admitPods(node, 20);
  });
  return { fleet, node, step };
}
