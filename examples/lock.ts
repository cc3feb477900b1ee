// Writes under a lock, and shows that the fence stops a write from a former holder.
import { type Compare, connect, op } from "holdfast/client";

using client = connect({ endpoints: process.env.ENDPOINTS ?? "http://127.0.0.1:2379" });

async function saveReport(text: string, fence: Compare): Promise<void> {
  const save = op.put("examples/report", text);
  const { succeeded } = await client.kv.txn().if(fence).andThen(save).commit();
  console.log(`${text}: ${succeeded ? "saved" : "refused"}`);
}

const oldFence = await client.withLock("examples/locks/report", async ({ fence }) => {
  await saveReport("write under the lock", fence);
  return fence;
});

// A process that was paused until its lock expired would send a write like this one.
await saveReport("late write", oldFence);
