/** Measures and reduces the memory that counts against this process's cgroup memory limit. */
export interface ProcessMemory {
  /** The bytes in use that the kernel cannot reclaim. Excludes the page cache and mapped files. */
  usedBytes(): number;
  /**
   * Collects garbage and returns free memory to the system. Blocks until that is done. Takes
   * slower steps only if they can bring the use below `targetBytes`.
   */
  reclaim(targetBytes: number): void;
}
