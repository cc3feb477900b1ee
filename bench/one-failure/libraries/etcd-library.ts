/** A program with a library for etcd, which itself decides what to repeat and to reopen. */
import type { Client } from "./client.ts";
import type { Send } from "./program.ts";

export function etcdLibrary(send: Send): Client {
  return {
    put: (key, value) => send(["put", key, value]),
    get: (key) => send(["get", key, ""]),
    watch: (key, onEvent) =>
      send(["watch", key, ""], (text) => {
        const [revision, value = ""] = text.split(" ");
        onEvent(Number(revision), value);
      }),
    lease: (key, ttlSeconds, onHeld) => send(["lease", key, ttlSeconds], onHeld),
    lock: (key, ttlSeconds, onHeld) => send(["lock", key, ttlSeconds], onHeld),
  };
}
