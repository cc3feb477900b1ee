/**
 * For an invalid number, etcdctl quotes Go's strconv package, and ctl uses plain words. Each side's
 * phrase becomes the same marker, so the value, the cause and the rest of the line are compared.
 */

export function goNumberErrors(text: string): string {
  return text
    .replace(/strconv\.ParseU?[Ii]nt: parsing (".*?"): invalid syntax/g, "<no number: $1>")
    .replace(/strconv\.ParseU?[Ii]nt: parsing (".*?"): value out of range/g, "<too large: $1>")
    .replace(/strconv\.ParseBool: parsing (".*?"): invalid syntax/g, "<no boolean: $1>");
}

export function ourNumberErrors(text: string): string {
  return text
    .replace(/("[^"]*") is not a (?:whole|hexadecimal) number/g, "<no number: $1>")
    .replace(/("[^"]*") does not fit in 64 bits/g, "<too large: $1>")
    .replace(/("[^"]*") is neither true nor false/g, "<no boolean: $1>");
}
