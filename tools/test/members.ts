/** How many servers each test file runs at once, which decides what may run beside it. */
import { reaches } from "./tiers.ts";

/** Files that need more than `membersOf` assumes, or that start their servers in another way. */
export const MEMBERS: Readonly<Record<string, number>> = {
  "test/external/compat/ctl.test.ts": 4,
  "test/external/compat/lease-checkpoints.test.ts": 8,
  "test/external/compat/membership.test.ts": 6,
  "test/external/compat/restore.test.ts": 4,
  "test/external/kubernetes/kubeadm.test.ts": 3,
  "test/external/packaging/executables.test.ts": 4,
  "test/process/client/examples.test.ts": 2,
  "test/process/e2e/certificate-checks.test.ts": 3,
  "test/process/e2e/cluster-secret.test.ts": 3,
  "test/process/e2e/cluster.test.ts": 4,
  "test/process/e2e/dev.test.ts": 4,
  "test/process/e2e/discovery.test.ts": 5,
  "test/process/e2e/findings-cluster.test.ts": 5,
  "test/process/e2e/replicas.test.ts": 4,
  "test/process/e2e/space-compaction.test.ts": 4,
  "test/process/fleet/adoption.test.ts": 4,
  "test/process/fleet/command-waits.test.ts": 4,
  "test/process/fleet/lifecycle.test.ts": 5,
  "test/process/fleet/restore.test.ts": 4,
  "test/process/lifecycle/lifecycle.test.ts": 8,
  "test/process/package.test.ts": 4,
};

/** The same for files that need more in the long suite. */
export const LONG_MEMBERS: Readonly<Record<string, number>> = {
  "test/process/e2e/incarnations.test.ts": 5,
  "test/process/fleet/findings.test.ts": 4,
  "test/process/fleet/lost-store.test.ts": 6,
  "test/process/fleet/measure.test.ts": 5,
  "test/process/fleet/secret-rotation.test.ts": 4,
  "test/process/fleet/two-sites.test.ts": 6,
};

/** A cluster has three members, and a comparison with etcd two servers. */
export function membersOf(path: string, isLong: boolean): number {
  const listed = (isLong ? LONG_MEMBERS[path] : undefined) ?? MEMBERS[path];
  if (listed !== undefined) return listed;
  if (reaches(path, /\b(class ProcessCluster|class Fleet|push\(new Server)\b/)) return 3;
  return reaches(path, /\bclass Server\b/) ? 2 : 0;
}
