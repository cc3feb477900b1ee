/** Checks one run of `go test -v`. Go's exit code is not enough: it is 0 if nothing ran. */

export interface Demands {
  /** Lower limits, which the pinned version of the suite reaches. */
  readonly passedMin: number;
  readonly startsMin: number;
  /** Matches the tests that may skip themselves. */
  readonly maySkip?: RegExp;
}

export interface GoRun {
  readonly code: number | null;
  readonly log: string;
  /** How many Holdfast members the tests started. */
  readonly starts: number;
}

export function verdictOf(
  { code, log, starts }: GoRun,
  { passedMin, startsMin, maySkip }: Demands,
): { summary: string; problems: string[] } {
  const results = [...log.matchAll(/^\s*--- (PASS|FAIL|SKIP): (\S+)/gm)];
  const all = results.map(([, result, name = ""]) => ({ result, name }));
  // A test that only groups others passes even if they are all skipped.
  const innermost = all.filter(({ name }) => !all.some((it) => it.name.startsWith(`${name}/`)));
  const named = (wanted: string, tests = innermost): string[] =>
    tests.filter(({ result }) => result === wanted).map(({ name }) => name);
  const passed = named("PASS").length;
  const problems = [
    ...named("FAIL", all).map((name) => `${name} failed`),
    ...named("SKIP").flatMap((name) => (maySkip?.test(name) ? [] : [`${name} was skipped`])),
  ];
  if (code !== 0) problems.push(`go test ended with exit code ${code}`);
  if (passed < passedMin) problems.push(`${passed} tests passed, but ${passedMin} must`);
  if (starts < startsMin) problems.push(`${starts} members were started, but ${startsMin} must be`);
  const counts = `${passed} passed, ${named("FAIL").length} failed, ${named("SKIP").length} skipped`;
  return { summary: `${counts}, on ${starts} Holdfast processes`, problems };
}
