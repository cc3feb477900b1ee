/**
 * Tests OS-specific code. test/process/portable.test.ts reruns this with the non-Linux fallbacks.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { closeSync, mkdirSync, openSync, readFileSync, statSync } from "node:fs";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { IS_LINUX } from "#native";
import { temporaryDirectory } from "../../../../test/support/harness/process.ts";
import { hostDisk } from "../files/disk.ts";
import { isMountPoint, mountPointOf } from "../files/mounts.ts";
import { openDescriptors, virtualMemoryBytes } from "../process/process-stats.ts";
import { withSocketPath } from "../files/socket-path.ts";

test("disk: durable writes reach the opened file after it is renamed and another file takes its name", async () => {
  const directory = temporaryDirectory("platform");
  const [preallocated, segment] = [join(directory, "0.tmp"), join(directory, "1.wal")];
  const file = await hostDisk.open(preallocated, "create");
  await hostDisk.rename(preallocated, segment);
  await (await hostDisk.open(preallocated, "create")).close();
  await file.writeDurable(Buffer.from("a"), 0);
  await file.writeUncached?.(Buffer.from("b"), 1);
  await file.close();
  assert.deepEqual([readFileSync(segment, "utf8"), readFileSync(preallocated, "utf8")], ["ab", ""]);
});

test("socket path: a directory with a long path → the socket is created in it and reached", async (t) => {
  const directory = join(temporaryDirectory("platform"), "d".repeat(120));
  mkdirSync(directory);
  const server = createServer((socket) => socket.end("hello"));
  t.after(() => server.close());
  await withSocketPath(directory, "a.sock", (path) => once(server.listen(path), "listening"));
  assert.ok(statSync(join(directory, "a.sock")).isSocket());
  const [data] = await withSocketPath(directory, "a.sock", (path) => once(connect(path), "data"));
  assert.equal(String(data), "hello");
});

test("mounts: /dev is a mount point, and a new directory is not", () => {
  assert.equal(mountPointOf("/dev"), "/dev");
  assert.equal(isMountPoint("/"), true);
  assert.equal(isMountPoint(temporaryDirectory("platform")), false);
});

test("process stats: a file is opened → one more descriptor; virtual memory only on Linux", () => {
  const before = openDescriptors();
  const descriptor = openSync(import.meta.filename, "r");
  assert.equal(openDescriptors(), before + 1);
  closeSync(descriptor);
  if (IS_LINUX) assert.ok(virtualMemoryBytes() > process.memoryUsage.rss());
  else assert.equal(virtualMemoryBytes(), Number.NaN);
});
