/** Markdown that both GitHub and VitePress render as intended. */
const COLUMNS = 100;
/** A word, or a code span or link text that must stay on one line. */
const WORD = /(?:`[^`]*`|\[[^\]]*\]|\S)+/g;
/** A flag, a URL, or a word with characters that Markdown would interpret. */
const CODE_LIKE = /^--?[a-z]|[<>*_{\\|~$]|:\/\//;

export function wrap(text: string, indent = ""): string {
  const lines: string[] = [];
  let line = "";
  for (const word of text.match(WORD) ?? []) {
    const wouldStartBlock = /^([-+#>]|\d+[.)]$)/.test(word);
    if (line === "") line = word;
    else if (line.length + word.length < COLUMNS || wouldStartBlock) line += ` ${word}`;
    else {
      lines.push(line);
      line = indent + word;
    }
  }
  return [...lines, line].join("\n");
}

/** Converts a paragraph of help text, which was written for a terminal. */
export function prose(text: string, indent = ""): string {
  const marked = text.replaceAll(WORD, (word) => {
    const [, open = "", core = "", close = ""] = /^([("]*)(.*?)([)".,;:]*)$/s.exec(word) ?? [];
    return CODE_LIKE.test(core) && !core.includes("`") ? `${open}\`${core}\`${close}` : word;
  });
  return wrap(marked, indent);
}

export function sentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
}

export function codeBlock(language: string, code: string): string {
  return code === "" ? "" : `\`\`\`${language}\n${code}\n\`\`\``;
}

export function table(header: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll("\n", " ").replaceAll("|", "\\|")).join(" | ")} |`;
  return [line(header), `|${"---|".repeat(header.length)}`, ...rows.map(line)].join("\n");
}
