import assert from "node:assert/strict";
import { test } from "node:test";
import { cgroupMemoryLimit } from "#host";

const limitOf = (groups: string | undefined, files: Record<string, string>) =>
  cgroupMemoryLimit(
    (path) => (path === "/proc/self/cgroup" ? groups : files[path.replace("/sys/fs/cgroup/", "")]),
    10_000,
  );

test("cgroupMemoryLimit: v2 → the lowest memory.max or memory.high along the hierarchy", () => {
  const files = { "a/b/memory.max": "max\n", "a/b/memory.high": "900\n", "a/memory.max": "800\n" };
  assert.equal(limitOf("0::/a/b\n", files), 800);
  assert.equal(limitOf("0::/a/b\n", { ...files, "a/b/memory.high": "700\n" }), 700);
  assert.equal(limitOf("0::/\n", { "memory.max": "600\n" }), 600);
});

test("cgroupMemoryLimit: v1, with the container's group at the mount point → its limit", () => {
  const groups = "5:cpu,cpuacct:/other\n4:memory:/docker/1\n0::/\n";
  const files = {
    "memory/memory.limit_in_bytes": "500\n",
    "memory/other/memory.limit_in_bytes": "1",
  };
  assert.equal(limitOf(groups, files), 500);
});

test("cgroupMemoryLimit: v1, with a lower limit on the pod than on the container → the pod's", () => {
  const files = {
    "memory/memory.limit_in_bytes": "9223372036854771712\n",
    "memory/memory.stat": "rss 5\nhierarchical_memory_limit 400\nhierarchical_memsw_limit 300\n",
  };
  assert.equal(limitOf("4:memory:/kubepods/pod/1\n", files), 400);
});

test("cgroupMemoryLimit: a container's group is mounted → paths are taken from there", () => {
  const files = {
    "/proc/self/mountinfo":
      "40 36 0:36 /docker/1 /sys/fs/cgroup/memory rw - cgroup cgroup memory\n",
    "memory/memory.limit_in_bytes": "900\n",
    "memory/unit/memory.limit_in_bytes": "500\n",
    "memory/docker/memory.limit_in_bytes": "1\n",
  };
  assert.equal(limitOf("4:memory:/docker/1/unit\n", files), 500);
  assert.equal(limitOf("4:memory:/docker/1\n", files), 900);
});

test("cgroupMemoryLimit: no limit below the host's memory, or no control groups → undefined", () => {
  const unlimited = { "memory/memory.limit_in_bytes": "9223372036854771712\n" };
  assert.equal(limitOf("4:memory:/\n", unlimited), undefined);
  assert.equal(limitOf("0::/\n", { "memory.max": "max\n", "memory.high": "20000\n" }), undefined);
  assert.equal(limitOf("0::/../outside\n", { "memory.max": "600\n" }), undefined);
  assert.equal(limitOf(undefined, {}), undefined);
});
