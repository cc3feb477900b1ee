/** Draws a Mermaid diagram in the browser, and again when the color scheme changes. */
import { getScrollOffset, useData } from "vitepress";
import { defineComponent, h, nextTick, onMounted, ref, watch } from "vue";

declare const mermaid: {
  initialize(config: object): void;
  render(id: string, source: string): Promise<{ svg: string }>;
};

let loaded: Promise<unknown> | undefined;
let diagramCount = 0;

function loadMermaid(): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const script = document.createElement("script");
    script.src = "/mermaid.js";
    script.onload = resolve;
    script.onerror = () => reject(new Error(`cannot load ${script.src}`));
    document.head.append(script);
  });
}

async function svgOf(source: string, isDark: boolean): Promise<string> {
  // Mermaid measures the labels, so their font must have loaded.
  await Promise.all([(loaded ??= loadMermaid()), document.fonts.ready]);
  mermaid.initialize({
    startOnLoad: false,
    suppressErrorRendering: true,
    theme: isDark ? "dark" : "neutral",
    look: "classic",
    themeVariables: { edgeLabelBackground: getComputedStyle(document.body).backgroundColor },
    fontFamily: getComputedStyle(document.body).fontFamily,
    flowchart: { nodeSpacing: 24, rankSpacing: 36, padding: 10, wrappingWidth: 240 },
  });
  return (await mermaid.render(`diagram-${++diagramCount}`, source)).svg;
}

/** The section in the page's address, unless the reader has scrolled away from it. */
function targetInView(): HTMLElement | undefined {
  const target = document.getElementById(decodeURIComponent(location.hash.slice(1)));
  const top = target?.getBoundingClientRect().top ?? -1;
  return target !== null && top >= 0 && top < innerHeight ? target : undefined;
}

export const MermaidDiagram = defineComponent(
  (props: { source: string }) => {
    const { isDark } = useData();
    const svg = ref<string>();
    const draw = async (): Promise<void> => {
      const drawn = await svgOf(props.source, isDark.value);
      const target = svg.value === undefined ? targetInView() : undefined;
      svg.value = drawn;
      // The drawing is not as high as its source, and has moved the section that a link led to.
      await nextTick();
      if (target) scrollBy(0, target.getBoundingClientRect().top - getScrollOffset());
    };
    onMounted(draw);
    watch(isDark, draw);
    return () =>
      svg.value === undefined
        ? h("pre", { class: "diagram" }, props.source)
        : h("div", { class: "diagram", innerHTML: svg.value });
  },
  { props: ["source"] },
);
