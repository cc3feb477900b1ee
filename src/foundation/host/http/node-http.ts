/**
 * `node:http` without the cost of importing it. An import reads every export, and one of them loads
 * all of fetch: 38 ms of CPU time and 14 MB in a bare process (Node 24.21), 4 MB in a member.
 */
const http = process.getBuiltinModule("node:http");

export const { Agent, createServer, request, ServerResponse } = http;
