/** The JSON gateway over HTTP/1.1. It takes the endpoints in turn, skipping those that are down. */
import { readFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { errorText } from "#base";
import type { Lab } from "../lab.ts";
import type { Call, Reply, Transport } from "./bare-client.ts";
import type { Access } from "./client.ts";

export function gatewayTransport(lab: Lab, { urls, tls }: Access): Transport {
  const { Agent, request } = tls === undefined ? http : https;
  const files = tls && {
    ca: readFileSync(tls.caFile),
    cert: readFileSync(tls.certFile),
    key: readFileSync(tls.keyFile),
  };
  const agent = new Agent({ keepAlive: true, ...files });
  lab.after(() => agent.destroy());
  let turn = 0;

  async function post(call: Call, token: string): Promise<http.IncomingMessage> {
    const limitMs = call.deadlineMs ?? call.repeatMs;
    const signal = limitMs === undefined ? undefined : AbortSignal.timeout(limitMs);
    const options = {
      method: "POST",
      agent,
      signal,
      headers: token ? { authorization: token } : {},
    };
    const first = turn++;
    for (let tried = 1; ; tried += 1) {
      const url = `${urls[(first + tried) % urls.length]}/v3/${call.method}`;
      try {
        return await new Promise((resolve, reject) => {
          request(url, options, resolve).on("error", reject).end(JSON.stringify(call.body));
        });
      } catch (error) {
        if (tried === urls.length || !errorText(error).includes("ECONNREFUSED")) throw error;
      }
    }
  }

  return async (call, token, onReply) => {
    const response = await post(call, token);
    if (response.statusCode !== 200) {
      throw new Error(`HTTP status ${response.statusCode}: ${(await text(response)).trim()}`);
    }
    for await (const line of createInterface(response)) {
      const reply = JSON.parse(line) as Reply & { result?: Reply; error?: unknown };
      if (reply.error !== undefined) throw new Error(line);
      onReply(reply.result ?? reply);
    }
    // Each renewal is a request of its own, which the caller sends when this one has ended.
    if (call.repeatMs !== undefined) await sleep(call.repeatMs, undefined, { ref: false });
  };
}
