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

test("cgroupMemoryLimit: no limit below the host's memory, or no control groups → undefined", () => {
  const unlimited = { "memory/memory.limit_in_bytes": "9223372036854771712\n" };
  assert.equal(limitOf("4:memory:/\n", unlimited), undefined);
  assert.equal(limitOf("0::/\n", { "memory.max": "max\n", "memory.high": "20000\n" }), undefined);
  assert.equal(limitOf("0::/../outside\n", { "memory.max": "600\n" }), undefined);
  assert.equal(limitOf(undefined, {}), undefined);
});
