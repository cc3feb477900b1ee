// Writes under a lock, and shows that the fence stops a write from a former holder.
import { connect, LockLostError } from "holdfast/client";

using client = connect({ endpoints: process.env.ENDPOINTS ?? "http://127.0.0.1:2379" });

const oldFence = await client.withLock("examples/locks/report", async ({ fence }) => {
  await client.kv.put("examples/report", "under the lock", { fence });
  console.log("write under the lock: saved");
  return fence;
});

try {
  // A process that was paused until its lock expired would send a write like this one.
  await client.kv.put("examples/report", "late", { fence: oldFence });
} catch (error) {
  if (!(error instanceof LockLostError)) throw error;
  console.log("late write: refused");
}
