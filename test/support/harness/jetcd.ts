/** Fetches jetcd, etcd's client for Java, with Maven. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { ROOT, run, temporaryDirectory } from "./process.ts";

const PROJECT = join(ROOT, "bench/one-failure/programs/pom.xml");
const COPY = "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies";

/** A new directory with the JAR files of jetcd and its dependencies. */
export async function jetcdDirectory(): Promise<string> {
  const jars = temporaryDirectory("jetcd");
  const args = ["--quiet", "--batch-mode", "--file", PROJECT, COPY, `-DoutputDirectory=${jars}`];
  const { code, stdout, stderr } = await run("mvn", args, { deadlineMs: 600_000 });
  const remedy = "`LONG_SUITE=1; . .ci/install` installs Maven";
  assert.equal(code, 0, `mvn failed: ${stdout}${stderr}\n${remedy}`);
  return jars;
}
