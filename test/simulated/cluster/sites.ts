/** Three sites for a simulated cluster. Hosts m1, m2 and m3 are at one each, and so on in turn. */

/** The round-trip times between sites 0 and 1, 0 and 2, and 1 and 2. */
export type SiteRoundTrips = readonly [number, number, number];

export const SITES = 3;

/** Undefined for a name that is not a host's, such as that of an address where nothing listens. */
export function siteOf(host: string): number | undefined {
  const number = /\d+/.exec(host)?.[0];
  return number === undefined ? undefined : (Number(number) - 1) % SITES;
}

/** 0 within a site. */
export function roundTripBetween(
  roundTripsMs: SiteRoundTrips,
  one: number | undefined,
  other: number | undefined,
): number {
  if (one === undefined || other === undefined || one === other) return 0;
  return roundTripsMs[one + other - 1] as number;
}
