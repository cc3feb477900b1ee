import assert from "node:assert/strict";
import type { Member } from "#member";

/** The value of a member's counter or gauge that has no labels. */
export function metricOf(member: Pick<Member, "metrics">, name: string): number {
  const metric = member.metrics().find((one) => one.name === name);
  assert.ok(metric !== undefined && metric.type !== "histogram", `no counter or gauge ${name}`);
  return metric.samples()[0]?.value ?? assert.fail(`${name} has no sample`);
}
