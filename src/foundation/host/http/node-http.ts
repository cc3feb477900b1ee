/**
 * Loads `node:http` without an `import`. Importing it reads every export, and one export loads
 * Node's whole fetch implementation. That costs 38 ms of CPU time and 14 MB in a bare process (Node
 * 24.21), or 4 MB in a member.
 */
const http = process.getBuiltinModule("node:http");

export const { Agent, createServer, request, ServerResponse } = http;
