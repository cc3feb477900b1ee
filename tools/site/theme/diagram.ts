/** Draws a Mermaid diagram in the browser, and again when the color scheme changes. */
import { useData } from "vitepress";
import { defineComponent, h, onMounted, ref, watch } from "vue";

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

export const MermaidDiagram = defineComponent(
  (props: { source: string }) => {
    const { isDark } = useData();
    const svg = ref<string>();
    const draw = async (): Promise<void> => {
      svg.value = await svgOf(props.source, isDark.value);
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
