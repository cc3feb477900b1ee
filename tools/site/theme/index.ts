/** VitePress's default theme, with diagrams. */
import type { Theme } from "vitepress";
import DefaultTheme from "vitepress/theme";
import { MermaidDiagram } from "./diagram.ts";
import "./style.css";

export const theme: Theme = {
  extends: DefaultTheme,
  enhanceApp({ app }): void {
    app.component("MermaidDiagram", MermaidDiagram);
  },
};
