import assert from "node:assert/strict";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { systemTimers } from "#host";
import type { HttpRequest } from "#io";
import { Profile } from "pprof-format";
import { cpuSamplesOf, profileCpu } from "./cpu-profile.ts";
import { heapSampler } from "./heap-sampler.ts";
import { ProfilePages } from "./pages.ts";
import { encodePprof } from "./pprof.ts";

function frameOf(functionName: string, url = "") {
  return { functionName, url, scriptId: "1", lineNumber: 6, columnNumber: 0 };
}

/** Each sample as "leaf<caller values". */
function linesOf(body: Buffer | string): string[] {
  const profile = Profile.decode(gunzipSync(body));
  const names = new Map(
    profile.function.map(({ id, name }) => [id, profile.stringTable.strings[Number(name)]]),
  );
  const functions = new Map(profile.location.map(({ id, line }) => [id, line[0]?.functionId ?? 0]));
  assert.equal(names.size, profile.function.length);
  return profile.sample.map(({ locationId, value }) => {
    const stack = locationId.map((id) => names.get(functions.get(id) ?? 0));
    return `${stack.join("<")} ${value.join()}`;
  });
}

const CPU = ["cpu", "nanoseconds"] as const;
const HEADER = { types: [CPU, CPU], periodType: CPU, period: 1, startMs: 1, durationMs: 1 };

test("CPU profile: time is summed by stack, without the idle time and the start", async () => {
  const samples = cpuSamplesOf({
    nodes: [
      { id: 1, callFrame: frameOf("(root)"), children: [2, 4] },
      { id: 2, callFrame: frameOf("", "file:///src/a.ts"), children: [3] },
      { id: 3, callFrame: frameOf("write") },
      { id: 4, callFrame: frameOf("(idle)") },
    ],
    startTime: 0,
    endTime: 0,
    samples: [2, 3, 4, 3, 2],
    timeDeltas: [90_000, 10, 20, 30, 50],
  });
  assert.deepEqual(linesOf(await encodePprof({ ...HEADER, samples }, systemTimers)), [
    "(anonymous) a.ts:7 1,50000",
    "write<(anonymous) a.ts:7 2,40000",
  ]);
});

test("encodePprof: many samples → all arrive, and the event loop runs meanwhile", async () => {
  const caller = { frame: frameOf("main"), caller: undefined };
  const indexes = Array.from({ length: 1_001 }, (_, index) => index);
  let hasYielded = false;
  function* samples() {
    setImmediate(() => (hasYielded = true));
    for (const index of indexes) {
      yield { stack: { frame: frameOf(`f${index % 700}`), caller }, values: [1, index + 0.25] };
    }
    assert.ok(hasYielded);
  }
  assert.deepEqual(
    linesOf(await encodePprof({ ...HEADER, samples: samples() }, systemTimers)),
    indexes.map((index) => `f${index % 700}<main 1,${index}`),
  );
});

test("profileCpu: a function that keeps the thread busy → it is in the profile", async () => {
  const profile = await profileCpu(async function spin() {
    const before = process.threadCpuUsage();
    while (process.threadCpuUsage(before).user < 200_000);
  });
  assert.match(
    linesOf(await encodePprof(profile, systemTimers)).join("\n"),
    /\bspin profiling\.test\.ts:\d+</,
  );
});

test("heapSampler.allocations: an object that has died → it is in the profile", async () => {
  const profile = await heapSampler.allocations(async function dropped() {
    assert.equal(new Array(2_000_000).length, 2_000_000);
  });
  assert.match(
    linesOf(await encodePprof(profile, systemTimers)).join("\n"),
    /\bdropped .* 16\d{6}$/m,
  );
});

function ask(pages: ProfilePages, name: string, query = "") {
  const request = { path: `/debug/pprof/${name}`, query: new URLSearchParams(query) };
  return pages.answer(request as HttpRequest);
}

test("ProfilePages: a heap too large for the allowed pause → 503, unless forced", async (t) => {
  const pages = await ProfilePages.open({ timers: systemTimers, pauseMsMax: 1 });
  t.after(() => pages.close());
  for (const name of ["profile", "heap", "allocs"]) {
    const { status, body } = await ask(pages, name);
    assert.match(`${status} ${String(body)}`, /^503 .* may pause the member .* force=1/);
  }
  assert.equal((await ask(pages, "heap", "force=1")).status, 200);
});

test("ProfilePages: heap has live objects only, also after another member has closed", async (t) => {
  const options = { timers: systemTimers, pauseMsMax: 10_000 };
  const [other, pages] = [await ProfilePages.open(options), await ProfilePages.open(options)];
  t.after(() => pages.close());
  const kept = (): unknown[] => new Array(2_000_000);
  const dropped = (): number => new Array(2_000_000).length;
  const alive = kept();
  dropped();
  other.close();
  const lines = linesOf((await ask(pages, "heap")).body).join("\n");
  const bytes = Number(/\bkept .* (\d+)$/m.exec(lines)?.[1]);
  assert.ok(Math.abs(bytes / (alive.length * 8) - 1) < 0.1, lines);
  // A sample may hit a small object that V8 keeps for the function. The array has 16 MB.
  assert.doesNotMatch(lines, /\bdropped .* \d{8,}$/m);
  assert.equal((await ask(other, "heap")).status, 503);
});
