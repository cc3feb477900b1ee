/** A live line chart. */
import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import type { ChartSample } from "../api.ts";
import { Card } from "./parts.tsx";

const HEIGHT = 170;
const SECONDS_SHOWN_MIN = 60;

type Line = readonly [label: string, field: Exclude<keyof ChartSample, "atMs">];

/** Returns a getter for a CSS color, so that each redraw uses the current light or dark theme. */
function color(name: string): () => string {
  return () => getComputedStyle(document.documentElement).getPropertyValue(name);
}

function optionsOf(lines: readonly Line[], width: number): uPlot.Options {
  const axis = {
    stroke: color("--muted"),
    font: "11px system-ui, sans-serif",
    grid: { stroke: color("--line"), width: 1 },
    ticks: { show: false },
  };
  const clock = (seconds: number) => new Date(seconds * 1000).toTimeString().slice(0, 8);
  return {
    width,
    height: HEIGHT,
    padding: [8, 28, 0, 0],
    legend: { show: false },
    cursor: { show: false },
    scales: {
      x: {
        range: ({ data: [times] }) => {
          const last = times[times.length - 1] ?? Date.now() / 1000;
          return [Math.min(times[0] ?? last, last - SECONDS_SHOWN_MIN), last];
        },
      },
      y: { range: (_, __, max) => [0, Math.max(max * 1.15, 1)] },
    },
    axes: [
      { ...axis, size: 28, space: 90, values: (_, ticks) => ticks.map(clock) },
      { ...axis, size: 52 },
    ],
    series: [
      {},
      ...lines.map((_, at) => ({ stroke: color(`--series-${at}`), width: 2, points: { size: 3 } })),
    ],
  };
}

export function Chart(props: {
  title: string;
  lines: readonly Line[];
  samples: readonly ChartSample[];
}) {
  const { title, lines, samples } = props;
  const box = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(null);
  useEffect(() => {
    const element = box.current as HTMLDivElement;
    const chart = new uPlot(optionsOf(lines, element.clientWidth), [[], [], []], element);
    plot.current = chart;
    const sizes = new ResizeObserver(() => {
      chart.setSize({ width: element.clientWidth, height: HEIGHT });
    });
    sizes.observe(element);
    const scheme = matchMedia("(prefers-color-scheme: dark)");
    scheme.onchange = () => chart.redraw();
    return () => {
      scheme.onchange = null;
      sizes.disconnect();
      chart.destroy();
    };
  }, []);
  useEffect(() => {
    const values = lines.map(([, field]) => samples.map((sample) => sample[field]));
    plot.current?.setData([samples.map(({ atMs }) => atMs / 1000), ...values]);
  }, [samples]);
  const legend = lines.map(([label, field], at) => {
    const value = samples.at(-1)?.[field];
    return (
      <span class={`legend series-${at}`}>
        {label} <b>{value?.toLocaleString("en-US", { maximumFractionDigits: 1 }) ?? "–"}</b>
      </span>
    );
  });
  return (
    <Card title={title} tools={legend}>
      <div class="chart" ref={box} role="img" aria-label={`Chart: ${title}`} />
    </Card>
  );
}
