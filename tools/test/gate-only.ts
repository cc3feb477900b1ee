/**
 * The test files that CI leaves to the gate, by the reason. Each mechanism and each program keeps a
 * test with real processes in CI. A single test of a file is left out with `SKIP_UNLESS_LONG`.
 */

const within = (directory: string, ...names: string[]): string[] =>
  names.map((name) => `test/${directory}/${name}.test.ts`);

export const GATE_ONLY: Readonly<Record<string, readonly string[]>> = {
  "they build or install a package, or run a deployment's scripts": [
    ...within("external/packaging", "executables"),
    ...within("external/kubernetes", "apply-users", "kubeadm-restore", "scale-down", "subchart"),
    ...within("process", "package"),
  ],
  "CI compares the same subject with etcd on fewer members, or runs another client": [
    ...within("external/compat", "corruption", "ctl-auth", "ctl-cluster", "etcdctl-cluster"),
    ...within("external/compat", "installers", "lease-checkpoints", "member-alarms"),
    ...within("external/compat", "mixed-repair", "rehearse"),
    ...within("external/compat", "auth", "ctl", "etcd-access-bugs", "etcd-bugs", "tls"),
    ...within("external/compat", "membership", "restore"),
    ...within("external/interop", "languages-page", "python-http-clients"),
    ...within("process/e2e", "wire-runbook"),
  ],
  "CI has their decisions in a simulator or a unit test, and their wiring in another file": [
    ...within("process/client", "scenarios"),
    ...within("process/console", "failures"),
    ...within("process/e2e", "bytes", "clients-of-cluster", "clusters-apart"),
    ...within("process/e2e", "ctl-cluster", "peer-firewall", "second-copy"),
    ...within("process/fleet", "command-waits", "copy", "late-address", "lost-writes", "restore"),
    ...within("process/fleet", "secret-disaster"),
    ...within("process/e2e", "catch-up", "lost-volume", "v2"),
    ...within("process/contract", "thread-hangs"),
    ...within("process/guard", "partition", "transparency"),
    ...within("process/subnet", "scenarios"),
    ...within("process/release", "alarms", "features", "too-old"),
    ...within("process/robustness", "behind", "membership", "sites", "slow-disk"),
  ],
  "they bring about findings of `health` that take a cluster and a long wait": [
    ...within("process/e2e", "cluster-report", "diagnosis", "diagnosis-host"),
    ...within("process/e2e", "backup-clone", "findings-cluster", "findings-etcd"),
    ...within("process/fleet", "findings", "standby-health"),
  ],
  "they measure, or need a large store": [
    ...within("process/e2e", "bounds", "heal-time", "leader-stop", "space-compaction"),
  ],
  "they play whole lives of a cluster": [...within("process/lifecycle", "lifecycle")],
  "they test the simulator's faults, or the harnesses of the gate and the benchmarks": [
    ...within("simulated/sim", "coverage"),
    ...within("process/contract", "clusters.contract"),
    ...within("process/robustness", "profile", "scenario"),
  ],
};
