/** A console to test, and the checks that every view must pass. */
import assert from "node:assert/strict";
import { join } from "node:path";
import axe from "axe-core";
import type { Page } from "playwright-core";
import { type Client, connect } from "#client";
import { type ConsoleOptions, startConsole } from "#console";

export const WAIT_MS = 60_000;
export const WIDE = { width: 1200, height: 720 };
const NARROW = { width: 390, height: 800 };

export function clientOf(
  endpoints: readonly string[],
  user?: { name: string; password: string },
): Client {
  return connect({ endpoints, user, timeoutMs: WAIT_MS });
}

export function consoleOf(endpoints: readonly string[], more: Partial<ConsoleOptions> = {}) {
  return startConsole({
    host: "127.0.0.1",
    port: 0,
    allowsWrites: false,
    auth: { mode: "none" },
    connect: (user) => Promise.resolve(clientOf(endpoints, user)),
    ...more,
  });
}

/** What a user does on a page. */
export function userOf(page: () => Page) {
  const click = (role: "button" | "link") => (name: string) =>
    page().getByRole(role, { name, exact: true }).first().click();
  return {
    see: (text: string | RegExp, within = "body") =>
      page().locator(within).getByText(text).first().waitFor(),
    press: click("button"),
    follow: click("link"),
    closed: () => page().locator("dialog").waitFor({ state: "detached" }),
  };
}

/** Fails on serious accessibility violations. */
export async function inspect(page: Page, name: string): Promise<void> {
  if ((await page.evaluate("typeof axe")) === "undefined") await page.evaluate(axe.source);
  const { violations } = await page.evaluate<axe.AxeResults>(
    'axe.run({ resultTypes: ["violations"] })',
  );
  const serious = violations
    .filter(({ impact }) => impact === "serious" || impact === "critical")
    .map(({ id, nodes }) => `${name}: ${id}: ${nodes[0]?.html}`);
  assert.deepEqual(serious, []);
  await screenshot(page, name);
}

/** With SCREENSHOTS=<directory>, saves the page wide and narrow, dark and light. */
export async function screenshot(page: Page, name: string): Promise<void> {
  const directory = process.env.SCREENSHOTS;
  if (directory === undefined) return;
  for (const [size, viewport] of Object.entries({ narrow: NARROW, wide: WIDE })) {
    await page.setViewportSize(viewport);
    for (const colorScheme of ["dark", "light"] as const) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: join(directory, `${name}-${size}-${colorScheme}.png`) });
    }
  }
}
