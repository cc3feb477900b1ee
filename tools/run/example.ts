/** `npm run example NAME`: runs examples/NAME.ts against ENDPOINTS, or a temporary member. */
import { globSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { startMember } from "holdfast";
import { fail, ROOT, runInForeground } from "../build/setup.mjs";

const names = globSync("examples/*.ts", { cwd: ROOT }).map((path) => basename(path, ".ts"));
const name = basename(process.argv[2] ?? "", ".ts");
if (!names.includes(name)) fail(`usage: npm run example ${names.toSorted().join("|")}`, 2);

function runAgainst(endpoints: string): Promise<number> {
  const file = join(ROOT, "examples", `${name}.ts`);
  return runInForeground(process.execPath, [file], { ...process.env, ENDPOINTS: endpoints });
}

async function runAgainstTemporaryMember(): Promise<number> {
  const dataDirectory = mkdtempSync(join(tmpdir(), "holdfast-example-"));
  try {
    await using member = await startMember({ dataDirectory });
    return await runAgainst(member.clientUrls.join(","));
  } finally {
    rmSync(dataDirectory, { recursive: true });
  }
}

const { ENDPOINTS } = process.env;
process.exitCode = await (ENDPOINTS ? runAgainst(ENDPOINTS) : runAgainstTemporaryMember());
