// Keeps configuration in memory, and reacts when it changes.
import { connect } from "holdfast/client";

using client = connect({
  endpoints: process.env.ENDPOINTS ?? "http://127.0.0.1:2379",
  namespace: "examples/",
});
await client.kv.put("config/log-level", "info");

using config = await client.liveMap("config/");
for await (const changedKeys of config) {
  if (!changedKeys.has("config/log-level")) continue;
  const level = config.get("config/log-level")?.toString() ?? "info";
  console.log(`log level is ${level}`);
  if (level === "debug") break;

  // An operator would make this change from another process.
  await client.kv.put("config/log-level", "debug");
}
