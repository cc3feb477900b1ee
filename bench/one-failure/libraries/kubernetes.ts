/** A real kube-apiserver. A put creates a ConfigMap, whose label is the key. */
import { setTimeout as sleep } from "node:timers/promises";
import { startApiserver } from "../../../test/support/harness/kube-apiserver.ts";
import type { Lab } from "../lab.ts";
import { type Access, type Client, DEADLINE_MS } from "./client.ts";

const NAMESPACE = "/api/v1/namespaces/kube-system";
const REOPEN_MS = 250;
const GONE = 410;

type WatchEvent =
  | { type: "ERROR"; object: { code: number; message: string } }
  | {
      type: "ADDED" | "BOOKMARK";
      object: { metadata: { resourceVersion: string }; data: { value: string } };
    };

export async function connectKubernetes(lab: Lab, { urls, tls }: Access): Promise<Client> {
  const flags = tls && [
    `--etcd-cafile=${tls.caFile}`,
    `--etcd-certfile=${tls.certFile}`,
    `--etcd-keyfile=${tls.keyFile}`,
  ];
  const call = await startApiserver(lab, urls.join(), flags);
  const request = async (path: string, object?: unknown): Promise<void> => {
    const { status, body } = await call(`${NAMESPACE}${path}?timeout=${DEADLINE_MS}ms`, object);
    if (status === 200 || status === 201) return;
    throw new Error(`HTTP status ${status}: ${/"message":"([^"]*)/.exec(body)?.[1] ?? body}`);
  };
  let count = 0;
  return {
    put: (key, value) =>
      request("/configmaps", {
        metadata: { name: `m${count++}`, labels: { key } },
        data: { value },
      }),
    get: () => request(""),
    // As for an informer, a watch is lost when it cannot be resumed without a new list.
    async watch(key, onEvent) {
      const path = `${NAMESPACE}/configmaps?watch=1&allowWatchBookmarks=1&labelSelector=key=${key}`;
      let version = "0";
      let gone: string | undefined;
      const read = (line: string): void => {
        const { type, object } = JSON.parse(line) as WatchEvent;
        if (type === "ERROR") {
          lab.note(`the watch of ${key}: ${object.message}`);
          if (object.code === GONE) gone = object.message;
          return;
        }
        version = object.metadata.resourceVersion;
        if (type === "ADDED") onEvent(Number(version), object.data.value);
      };
      while (!lab.isDisposed) {
        const { status, body } = await call(
          `${path}&resourceVersion=${version}`,
          undefined,
          "GET",
          read,
        );
        if (gone !== undefined || status === GONE) throw new Error(gone ?? body);
        lab.note(`the watch of ${key} ended with status ${status}`);
        await sleep(REOPEN_MS);
      }
    },
  };
}
