/** Routing. Each view keeps its state in the URL, whose parameters are byte strings, like keys. */
import type { AnchorHTMLAttributes } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";

export type Params = Readonly<Record<string, string | number | undefined>>;

export interface PageRoute {
  readonly path: string;
  readonly params: Readonly<Record<string, string | undefined>>;
}

export function urlOf(path: string, params: Params): string {
  const escape = (byte: string) => `%${byte.charCodeAt(0).toString(16).padStart(2, "0")}`;
  const pairs = Object.entries(params)
    .filter(([, value]) => value !== undefined && value !== "" && value !== 0)
    .map(([name, value]) => `${name}=${String(value).replace(/[^\w/.-]/g, escape)}`);
  return pairs.length === 0 ? path : `${path}?${pairs.join("&")}`;
}

function currentRoute(): PageRoute {
  const unescape = (_: string, hex: string) => String.fromCharCode(Number.parseInt(hex, 16));
  const pairs = [...location.search.matchAll(/(\w+)=([^&]*)/g)].map(
    ([, name = "", value = ""]) => [name, value.replace(/%([0-9a-f]{2})/gi, unescape)] as const,
  );
  return { path: location.pathname, params: Object.fromEntries(pairs) };
}

/** A parameter as a whole number. It is 0 if it is missing or anything else. */
export function countOf(param: string | undefined): number {
  return /^\d{1,15}$/.test(param ?? "") ? Number(param) : 0;
}

export function navigate(url: string): void {
  history.pushState(null, "", url);
  dispatchEvent(new PopStateEvent("popstate"));
}

export function useRoute(): PageRoute {
  const [route, setRoute] = useState(currentRoute);
  useLayoutEffect(() => {
    const update = () => setRoute(currentRoute());
    addEventListener("popstate", update);
    return () => removeEventListener("popstate", update);
  }, []);
  return route;
}

export function Link({ to, ...rest }: { to: string } & AnchorHTMLAttributes<HTMLAnchorElement>) {
  const follow = (event: MouseEvent) => {
    if (event.metaKey || event.ctrlKey || event.shiftKey || event.altKey) return;
    event.preventDefault();
    navigate(to);
  };
  return <a {...(rest as object)} href={to} onClick={follow} />;
}
