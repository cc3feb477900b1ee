/** The last step of a member's replacement is forgotten. */
import { test } from "node:test";
import { prove } from "../../support/fixtures/proof.ts";
import { ProcessCluster } from "../../support/harness/cluster.ts";
import { Operator } from "../../support/harness/operator.ts";
import { poll } from "../../support/harness/process.ts";

test("findings: two voters and a learner → learner-not-promoted, until its command is run", async (t) => {
  const cluster = await ProcessCluster.start("holdfast", { members: 2 });
  t.after(() => cluster.dispose());
  const isCaughtUp = async (): Promise<boolean> => {
    const statuses = await Promise.all(cluster.members.map((member) => member.status()));
    return new Set(statuses.map((status) => status?.raftAppliedIndex)).size === 1;
  };
  await prove(new Operator([...cluster.members]), "m3 learner-not-promoted", {
    cause: () => cluster.addLearner(),
    says: /once it has caught up/,
    remedy: () => poll("the learner has caught up", isCaughtUp),
  });
});
