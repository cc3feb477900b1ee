/** Draws the requests of one row over time as SVG, with a panel for each server. */
import { INTERVAL_MS, type Outcomes } from "../../test/support/harness/steady-client.ts";

export interface Panel {
  readonly server: string;
  readonly timeline: readonly Outcomes[];
  /** When the failure began, from the start of the timeline. */
  readonly failureAtMs: number;
}

const [WIDTH, HEIGHT] = [720, 212];
const [LEFT, GAP, TOP, BOTTOM] = [40, 20, 62, 162];
const TICK_MS = 5_000;
/** From the bottom of a bar. They differ in lightness too, for color-blind readers. */
const LAYERS = [
  { outcome: "failed", label: "failed", color: "#b3261e" },
  { outcome: "slow", label: "over 0.5 s", color: "#e69f00" },
  { outcome: "prompt", label: "in time", color: "#a9cdea" },
] as const;

const round = (value: number): number => Number(value.toFixed(1));
const sentIn = ({ prompt, slow, failed }: Outcomes): number => prompt + slow + failed;
const text = (x: number, y: number, words: string | number, anchor = "start"): string =>
  `<text x="${round(x)}" y="${y}" text-anchor="${anchor}">${words}</text>`;
const box = (x: number, y: number, width: number, height: number): string =>
  `M${round(x)} ${round(y)}h${round(width)}v${round(height)}h${-round(width)}z`;

function summaryOf({ server, timeline }: Panel): string {
  const failed = timeline.reduce((sum, one) => sum + one.failed, 0);
  return `${server}: ${failed} of ${timeline.reduce((sum, one) => sum + sentIn(one), 0)} failed`;
}

function drawPanel(panel: Panel, left: number, barWidth: number, requestHeight: number): string[] {
  const { timeline, failureAtMs } = panel;
  const xOf = (ms: number): number => round(left + (ms / INTERVAL_MS) * barWidth);
  const parts = LAYERS.map(({ outcome, color }, layer) => {
    const bars = timeline.map((counts, at) => {
      if (counts[outcome] === 0) return "";
      const stacked = LAYERS.slice(0, layer + 1).reduce((sum, one) => sum + counts[one.outcome], 0);
      const top = BOTTOM - stacked * requestHeight;
      return box(xOf(at * INTERVAL_MS), top, barWidth - 1, counts[outcome] * requestHeight);
    });
    return `<path fill="${color}" d="${bars.join("")}"/>`;
  });
  for (let ms = 0; failureAtMs + ms <= timeline.length * INTERVAL_MS; ms += TICK_MS) {
    parts.push(text(xOf(failureAtMs + ms), BOTTOM + 18, ms / 1_000, "middle"));
  }
  return [
    ...parts,
    `<path stroke="#1f2328" stroke-dasharray="3" d="M${xOf(failureAtMs)} ${TOP}V${BOTTOM + 4}"/>`,
    `<g font-weight="bold">${text(left, TOP - 10, summaryOf(panel))}</g>`,
  ];
}

/** The panels share their scales. The plot has its own background, so it suits any page. */
export function drawPlot(row: string, panels: readonly Panel[]): string {
  const pitch = (WIDTH - LEFT) / panels.length;
  const barWidth = (pitch - GAP) / Math.max(...panels.map(({ timeline }) => timeline.length));
  const sentMax = Math.max(...panels.flatMap(({ timeline }) => timeline.map(sentIn)));
  const legend = LAYERS.map(({ label, color }, at) => {
    const x = WIDTH - 80 - 100 * at;
    return `<path fill="${color}" d="${box(x, 14, 10, 10)}"/>${text(x + 15, 24, label)}`;
  });
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" viewBox="0 0 ${WIDTH} ${HEIGHT}">`,
    `<title>${row}. ${panels.map(summaryOf).join(". ")}.</title>`,
    `<rect width="${WIDTH}" height="${HEIGHT}" rx="6" fill="#fff"/>`,
    '<g font-family="sans-serif" font-size="13" fill="#1f2328">',
    text(LEFT, 24, "Requests a second, by when they were sent"),
    ...legend,
    text(LEFT - 6, TOP + 8, (sentMax * 1_000) / INTERVAL_MS, "end"),
    text(LEFT - 6, BOTTOM, 0, "end"),
    ...panels.flatMap((panel, at) =>
      drawPanel(panel, LEFT + at * pitch, barWidth, (BOTTOM - TOP) / sentMax),
    ),
    text(WIDTH / 2, HEIGHT - 12, `Seconds since the failure began (${row})`, "middle"),
    "</g></svg>\n",
  ].join("\n");
}
