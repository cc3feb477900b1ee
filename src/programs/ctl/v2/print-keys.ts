/** Responses of the v2 key commands in etcdctl's three output formats. */
import type { KeyNode, KeyResponse } from "./keys-client.ts";

export function keyResponseText(response: KeyResponse, format: string): string {
  const { action, node, prevNode, index } = response;
  if (format === "json") {
    const previous = prevNode === undefined ? null : nodeJson(prevNode);
    return `${JSON.stringify({ action, node: nodeJson(node), prevNode: previous })}\n`;
  }
  const value = `${node.value ?? ""}\n`;
  const previous = prevNode === undefined ? "" : `PrevNode.Value: ${prevNode.value ?? ""}\n`;
  if (format === "simple") return action === "delete" ? previous : value;
  return (
    `Key: ${node.key ?? ""}\nCreated-Index: ${node.createdIndex ?? 0}\n` +
    `Modified-Index: ${node.modifiedIndex ?? 0}\n${previous}TTL: ${node.ttl ?? 0}\n` +
    `Index: ${index}\n${action === "delete" ? "" : `\n${value}`}`
  );
}

/** A node as JSON, with the fields, order and defaults of etcd's Go client. */
function nodeJson(node: KeyNode): unknown {
  const { key = "", dir, value = "", createdIndex = 0, modifiedIndex = 0, expiration, ttl } = node;
  const nodes = node.nodes?.map(nodeJson) ?? null;
  return { key, dir, value, nodes, createdIndex, modifiedIndex, expiration, ttl };
}

/** One line for each node below `node`, or the node's own key if it is a file. */
export function listingText(node: KeyNode, marksDirectories: boolean): string {
  const lines = (one: KeyNode): string =>
    `${one.key}${one.dir === true && marksDirectories ? "/" : ""}\n${below(one)}`;
  const below = (one: KeyNode): string => (one.nodes ?? []).map(lines).join("");
  return node.dir === true ? below(node) : lines(node);
}
