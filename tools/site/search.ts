/**
 * How the site is indexed and searched. The functions in `miniSearch` are sent to the browser as
 * text, so they use no outer name.
 */
import type { DefaultTheme, MarkdownRenderer } from "vitepress";

/** Gives each row of a table of flags the flag's name as its ID, as a heading would have. */
export function nameFlagRows(markdown: MarkdownRenderer): void {
  markdown.core.ruler.push("name-flag-rows", ({ tokens, env }) => {
    if (env.relativePath !== "reference/flags.md") return;
    const named = new Set<string>();
    for (const [at, token] of tokens.entries()) {
      const [, flag] = /^`(--[\w-]+)`/.exec(tokens[at + 2]?.content ?? "") ?? [];
      if (token.type !== "tr_open" || flag === undefined || named.has(flag)) continue;
      token.attrSet("id", flag);
      named.add(flag);
    }
  });
}

export const search: DefaultTheme.LocalSearchOptions = {
  detailedView: true,
  // The index is split at headings, so each such row gets one.
  _render: (source, env, markdown) => {
    const html = markdown.render(source, env);
    if (env.frontmatter?.["search"] === false) return "";
    return html.replace(/<tr id="([\w-]+)">/g, '<h4>$1 <a href="#$1"></a></h4>');
  },
  miniSearch: {
    options: {
      // A name with hyphens, such as a flag's, is found as a whole and by its parts.
      tokenize: (text) =>
        (text.match(/(?:--)?[\p{L}\p{N}]+(?:-[\p{L}\p{N}]+)*/gu) ?? []).flatMap((word) => [
          ...new Set([word, word.replace(/^--/, ""), ...word.split("-").filter(Boolean)]),
        ]),
      processTerm: (term) =>
        /^(?:an?|the|to|how|do|i|my|of|is)$/i.test(term) ? undefined : term.toLowerCase(),
    },
    searchOptions: {
      prefix: (term) => term.length > 2,
      // A flag's own entry comes first, and then the guides.
      boostDocument: (id: string, term) => {
        if (term.startsWith("--") && id.endsWith(`/flags.html#${term}`)) return 20;
        return /^\/(?:api|internals|reference|repository)\//.test(id) ? 0.5 : 1;
      },
    },
  },
};
