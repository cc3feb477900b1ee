/**
 * Lets etcd's robustness suite set a member's failpoints, through the HTTP interface and the
 * variables of gofail. Preloaded in each thread of the member. FAILPOINT_NAMES lists the failpoints
 * that the build has. The suite skips its tests without this interface, even if the list is empty.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import {
  getEnvironmentData,
  isMainThread,
  parentPort,
  setEnvironmentData,
  Worker,
  workerData,
} from "node:worker_threads";

const { FAILPOINT_NAMES, GOFAIL_HTTP, GOFAIL_FAILPOINTS } = process.env;
const names = FAILPOINT_NAMES?.match(/\w+/g) ?? [];
const OFF = 0;
const PANIC = -1;
if (isMainThread) setEnvironmentData("failpoints", new SharedArrayBuffer(4 * names.length));
/** For each name OFF, PANIC, or the milliseconds to sleep. All threads share it. */
const actions = new Int32Array(getEnvironmentData("failpoints") as SharedArrayBuffer);

/** Returns false for an unknown name or term. The empty term turns the failpoint off. */
function set(name: string, term: string): boolean {
  const seconds = /^sleep\("(\d+)s"\)$/.exec(term)?.[1];
  const action = seconds ? 1_000 * Number(seconds) : { "": OFF, panic: PANIC }[term];
  if (action === undefined || !names.includes(name)) return false;
  Atomics.store(actions, names.indexOf(name), action);
  return true;
}

function failpoint(name: string): void {
  const action = Atomics.load(actions, names.indexOf(name));
  if (action === OFF) return;
  if (action === PANIC) process.kill(process.pid, "SIGKILL");
  // The signal may take a moment to arrive, and nothing may run until then.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, action > 0 ? action : Infinity);
}

function serve(address: URL): void {
  const server = createServer((request, response) => {
    void text(request).then((term) => {
      if (request.method === "GET") response.end(names.map((name) => `${name}=\n`).join(""));
      else response.writeHead(set(request.url?.slice(1) ?? "", term) ? 204 : 400).end();
    });
  });
  server.listen(Number(address.port), address.hostname, () => parentPort?.postMessage("listening"));
}

Object.assign(globalThis, { failpoint });
if (workerData === "gofail") serve(new URL(`http://${GOFAIL_HTTP}`));
if (isMainThread && GOFAIL_FAILPOINTS !== undefined) {
  const [name = "", term = ""] = GOFAIL_FAILPOINTS.split("=");
  if (!set(name, term)) throw new Error(`cannot set the failpoint ${GOFAIL_FAILPOINTS}`);
}
if (isMainThread && GOFAIL_HTTP !== undefined) {
  // A thread of its own can respond while the member sleeps at a failpoint.
  const worker = new Worker(new URL(import.meta.url), { workerData: "gofail" });
  await once(worker, "message");
  worker.unref();
}
