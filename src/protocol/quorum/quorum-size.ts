/** The smallest majority of `voters` voting members. */
export function quorumSize(voters: number): number {
  return Math.floor(voters / 2) + 1;
}
