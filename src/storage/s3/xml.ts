/** Reads the XML documents of S3 and STS. */
import { parseXml, XmlElement, XmlError } from "@rgrove/parse-xml";

export type Element = XmlElement;

/**
 * Parses `body` and returns its root element, or undefined if it is not XML. The parser's error is
 * dropped, because it would quote the body.
 */
export function rootOf(body: Buffer): Element | undefined {
  try {
    // Trim leading whitespace, which the service sends to keep a slow request alive.
    return parseXml(body.toString("utf8").trimStart()).root ?? undefined;
  } catch (error) {
    if (error instanceof XmlError) return undefined;
    throw error;
  }
}

export function childrenOf(parent: Element | undefined, name: string): Element[] {
  return (parent?.children ?? []).filter(
    (child): child is Element => child instanceof XmlElement && child.name === name,
  );
}

/** The text of the first element at `path` below `parent`, or "". */
export function textOf(parent: Element | undefined, ...path: string[]): string {
  let element = parent;
  for (const name of path) element = childrenOf(element, name)[0];
  return element?.text ?? "";
}

export function escapeXml(text: string): string {
  return text.replaceAll("&", "&amp;").replaceAll("<", "&lt;").replaceAll(">", "&gt;");
}
