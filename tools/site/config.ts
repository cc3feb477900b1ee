/** VitePress's configuration. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { slug } from "github-slugger";
import type { DefaultTheme, MarkdownRenderer, UserConfig } from "vitepress";
import { sidebarOf } from "./pages.ts";
import { OUTPUT, SOURCE } from "./paths.ts";
import { nameFlagRows, search } from "./search.ts";

const read = (path: string): string => readFileSync(join(SOURCE, path), "utf8");

function sidebar(index: string): DefaultTheme.SidebarItem[] {
  // VitePress expands the part that contains the current page.
  return sidebarOf(index).map((part, position) => ({ ...part, collapsed: position > 0 }));
}

/** Gives each table cell its column's title, which a phone shows beside the cell. */
function labelCells(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push("label-cells", ({ tokens }) => {
    let titles: string[] = [];
    let column = 0;
    for (const [at, token] of tokens.entries()) {
      if (token.type === "table_open") titles = [];
      if (token.type === "tr_open") column = 0;
      if (token.type === "th_open") {
        titles.push((tokens[at + 1]!.children ?? []).map(({ content }) => content).join(""));
      }
      const title = token.type === "td_open" ? titles[column++] : undefined;
      if (title) token.attrSet("data-label", title);
    }
  });
}

function extendMarkdown(markdown: MarkdownRenderer): void {
  labelCells(markdown);
  nameFlagRows(markdown);
  const { rules } = markdown.renderer;
  const { escapeHtml } = markdown.utils;
  const fence = rules.fence!;
  // VitePress renders each page several times, and highlighting is slow.
  const highlighted = new Map<string, string>();
  // Without v-pre, Vue evaluates the {{ }} of a Helm template.
  rules.code_inline = (tokens, at) => `<code v-pre>${escapeHtml(tokens[at]!.content)}</code>`;
  // Vue drops a line break between two elements, such as a link and inline code.
  rules.softbreak = () => " ";
  rules.fence = (tokens, at, ...rest) => {
    const { info, content } = tokens[at]!;
    if (info === "mermaid") return `<MermaidDiagram source="${escapeHtml(content)}" />`;
    const key = `${info}\n${content}`;
    const html = highlighted.get(key) ?? fence(tokens, at, ...rest);
    highlighted.set(key, html);
    return html;
  };
}

export const config: UserConfig<DefaultTheme.Config> = {
  title: "Holdfast",
  description: "A distributed, strongly consistent key-value store that speaks etcd's protocols",
  head: [["link", { rel: "icon", href: "/icon.svg" }]],
  outDir: OUTPUT,
  metaChunk: true,
  markdown: {
    anchor: { slugify: (heading) => slug(heading) },
    // GitHub shows {braces} as text.
    attrs: { disable: true },
    // Bare URLs are examples, such as http://host:port.
    linkify: false,
    config: extendMarkdown,
  },
  // The search index is one large file, which is loaded on the first search.
  // esbuild cannot write the oldest of Vite's default targets.
  vite: { build: { target: "es2022", chunkSizeWarningLimit: 4096, reportCompressedSize: false } },
  themeConfig: {
    logo: "/icon.svg",
    nav: [
      { text: "Manual", link: "/", activeMatch: "^/(?!api/)" },
      { text: "Client API", link: "/api/", activeMatch: "^/api/" },
    ],
    sidebar: {
      "/": sidebar(read("index.md")),
      "/api/": sidebar(read("api/index.md").replaceAll("](", "](/api/")),
    },
    outline: [2, 3],
    search: { provider: "local", options: search },
    notFound: {
      title: "This page does not exist",
      quote: "Search for its subject at the top of this page, or find it in the manual's contents.",
      linkText: "Go to the contents",
      linkLabel: "go to the contents",
    },
  },
};
