/**
 * The gRPC service through which clients send fleet commands to a host's agent. It is served on the
 * member's client port, and its messages are JSON.
 */
import { always, clip } from "#audit/call-fields";
import { type Agent, serveCommand } from "#fleet";
import { confirmingRoot, ROOT_ONLY, type Service } from "#rpc";
import { publicHostId } from "./host-id.ts";

export function fleetService(agent: Agent): Service {
  const audit = always((bytes) => ({ command: clip(bytes.toString("utf8", 0, 1024)) }));
  const Command: Service["methods"][string] = {
    ...ROOT_ONLY,
    // The leader decides on fleet commands, so they work even if this member is quarantined.
    inQuarantine: "served",
    handle: confirmingRoot((_, call, request) => serveCommand(agent, publicHostId, call, request)),
    audit: { ...audit, operation: "FleetCommand" },
    gateway: [],
  };
  return { name: "holdfast.Fleet", methods: { Command } };
}
