/** What an operator waits for, on a large store of pods. bench/README.md describes the columns. */
import { tmpdir } from "node:os";
import { fileURLToPath } from "node:url";
import { flagsOf, misused, positive } from "../test/support/harness/arguments.ts";
import { namesOf } from "./name-list.ts";
import { measureTasks, POD_TARGETS, podRefusal, TASKS } from "./pod-store.ts";
import { abandonAllOnSignals, holdfastProgram } from "./targets.ts";

const USAGE = `npm run build && node bench/tasks.ts [options]
  --pods A,B       sizes of the store, in GB of keys and values (default 1)
  --targets a,b    ${POD_TARGETS.join(", ")} (default: all)
  --tasks a,b      ${TASKS.join(", ")} (default: all)
  --holdfast FILE  the program to measure (default bin/holdfast)
  --directory DIR  where the data directories are made (default: the temporary directory)`;

const flags = flagsOf(
  {
    pods: { type: "string", default: "1" },
    targets: { type: "string", default: POD_TARGETS.join(",") },
    tasks: { type: "string", default: TASKS.join(",") },
    holdfast: {
      type: "string",
      default: fileURLToPath(new URL("../bin/holdfast", import.meta.url)),
    },
    directory: { type: "string", default: tmpdir() },
  },
  USAGE,
);
const sizes = flags.pods.split(",").map((size) => positive("pods", size, USAGE));
const plan = {
  gigabytes: [...new Set(sizes)].toSorted((a, b) => a - b),
  targets: namesOf("targets", flags.targets, POD_TARGETS, USAGE),
  tasks: namesOf("tasks", flags.tasks, TASKS, USAGE),
  holdfast: holdfastProgram(flags.holdfast, undefined),
  directory: flags.directory,
};
const refusal = podRefusal(plan);
if (refusal !== undefined) misused(refusal, USAGE);
abandonAllOnSignals();
await measureTasks(plan);
