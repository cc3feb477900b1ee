/**
 * Turns the repository's files into the pages of the site. The site is self-contained: every file
 * that a page links to becomes a page too, below /repository/ if it is outside docs/.
 */
import { existsSync, globSync, readdirSync, readFileSync, statSync } from "node:fs";
import { dirname, extname, join } from "node:path";

export interface SidebarPart {
  readonly text: string;
  readonly items: { readonly text: string; readonly link: string }[];
}

const INDEX = "docs/README.md";
const IMAGE = /\.(?:png|svg|jpg)$/;
const EXTERNAL = /^[a-z]+:/;
/** Code is matched too, so that text in it is not mistaken for a link. */
const CODE_OR_LINK = /(`+)[^]*?\1|\]\(([^)\s#]+)(#[^)\s]*)?\)/g;
const HIGHLIGHTED = ["mjs", "proto", "sh", "ts", "yaml"];
const UNSEARCHED = "---\nsearch: false\nprev: false\nnext: false\n---\n\n";

/** Where a file of the repository goes in the site's source. */
function sitePath(path: string): string {
  if (path === INDEX) return "index.md";
  const moved = path.startsWith("docs/") ? path.slice("docs/".length) : `repository/${path}`;
  // Web servers hide dot files, and VitePress treats a path with a known extension as a download.
  return path.endsWith(".md") || IMAGE.test(path) ? moved : `${moved.replace(/[.@]/g, "_")}.md`;
}

/** The file that a link leads to. As on GitHub, a directory stands for its README. */
function targetOf(root: string, from: string, link: string): string {
  const path = join(dirname(from), decodeURIComponent(link)).replace(/\/$/, "");
  if (path.startsWith("..") || !existsSync(join(root, path))) {
    throw new Error(`${from} has a dead link: ${link}`);
  }
  return existsSync(join(root, path, "README.md")) ? join(path, "README.md") : path;
}

/** A page that shows the text of a file, or the names in a directory. */
function listing(root: string, path: string): string {
  const file = join(root, path);
  const isDirectory = statSync(file).isDirectory();
  const text = isDirectory ? readdirSync(file).join("\n") : readFileSync(file, "utf8").trimEnd();
  const language = HIGHLIGHTED.find((name) => extname(path) === `.${name}`) ?? "text";
  const fence = "`".repeat(8);
  return `${UNSEARCHED}# \`${path}\`\n\n${fence}${language}\n${text}\n${fence}\n`;
}

/** The site's source files by path. Throws if a page links to a file that does not exist. */
export function collectPages(root: string): Map<string, string | Buffer> {
  const paths = new Set(globSync("docs/**/*.md", { cwd: root }));
  const contentOf = (path: string): string | Buffer => {
    if (IMAGE.test(path)) return readFileSync(join(root, path));
    if (!path.endsWith(".md")) return listing(root, path);
    const text = readFileSync(join(root, path), "utf8");
    const relink = (match: string, _ticks: string, link?: string, anchor = ""): string => {
      if (link === undefined || EXTERNAL.test(link)) return match;
      const target = targetOf(root, path, link);
      paths.add(target);
      return `](/${sitePath(target)}${anchor})`;
    };
    return text.replace(CODE_OR_LINK, relink);
  };
  const pages = new Map<string, string | Buffer>();
  // The loop also visits the paths that it adds.
  for (const path of paths) pages.set(sitePath(path), contentOf(path));
  return pages;
}

/** Reads an index that has `## Part` headings with `- [Title](path)` items. */
export function sidebarOf(index: string): SidebarPart[] {
  return index
    .split(/^## /m)
    .slice(1)
    .map((part) => ({
      text: part.slice(0, part.indexOf("\n")),
      items: [...part.matchAll(/^- \**\[([^\]]+)\]\(([^)]+)\)/gm)].map(
        ([, title = "", link = ""]) => ({
          text: title.replaceAll("`", ""),
          link,
        }),
      ),
    }))
    .filter(({ items }) => items.length > 0);
}

/** The links in a built site that lead to no file, or to no anchor. VitePress ignores anchors. */
export function deadLinks(site: string): string[] {
  const paths = globSync("**/*.html", { cwd: site });
  const pages = new Map(paths.map((path) => [`/${path}`, readFileSync(join(site, path), "utf8")]));
  const resolves = ({ pathname, hash }: URL): boolean => {
    const path = decodeURIComponent(pathname).replace(/\/$/, "/index.html");
    if (hash === "") return existsSync(join(site, path));
    return pages.get(path)?.includes(` id="${decodeURIComponent(hash.slice(1))}"`) === true;
  };
  return [...pages].flatMap(([path, html]) =>
    [...html.matchAll(/<a [^>]*?href="([^"]*)"/g)]
      .map(([, link = ""]) => link)
      .filter((link) => !EXTERNAL.test(link) && !resolves(new URL(link, `file://${path}`)))
      .map((link) => `${path}: ${link}`),
  );
}
