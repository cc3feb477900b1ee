// Runs a job only while it can prove that dc1 is still the primary datacenter.
import { setTimeout } from "node:timers/promises";
import { connect, type Guard, GuardError } from "holdfast/client";

async function copyFiles(guard: Guard): Promise<void> {
  console.log(`copying from ${guard.value}`);
  try {
    while (true) {
      guard.assertFresh();
      await setTimeout(100); // Copy one file here.
    }
  } catch (error) {
    if (!(error instanceof GuardError)) throw error;
    console.log(`stopped: ${error.reason}`);
  }
}

using client = connect({ endpoints: process.env.ENDPOINTS ?? "http://127.0.0.1:2379" });
const key = "examples/primary";
await client.kv.put(key, "dc1");

await using guard = await client.guard({ key, equals: "dc1", maxStaleMs: 10_000 });

// The put stands in for an operator who changes the primary while the job runs.
await Promise.all([copyFiles(guard), client.kv.put(key, "dc2")]);
