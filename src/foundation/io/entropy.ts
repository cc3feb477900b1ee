/** Random bytes for values that must not repeat between processes, such as IDs and tokens. */
export interface Entropy {
  bytes(count: number): Buffer;
}
