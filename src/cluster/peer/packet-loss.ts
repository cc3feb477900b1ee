/**
 * Detects a connection that keeps losing packets, as opposed to one that was interrupted once. The
 * caller supplies a sample of the connection's TCP state twice per election timeout.
 */

/**
 * A link counts as lossy if at least this many separate runs of TCP retransmission timeouts began
 * within the last SAMPLES_KEPT samples.
 */
const RUNS_MIN = 2;
const SAMPLES_KEPT = 40;

export class PacketLoss {
  #samples = 0;
  #wasRetransmitting = false;
  /**
   * The sample numbers at which the latest runs of TCP retransmission timeouts began, oldest first.
   */
  #runs: number[] = [];

  /**
   * Records one sample. `isRetransmitting` is whether TCP's retransmission timer has expired since
   * data was last acknowledged.
   */
  sample(isRetransmitting: boolean): void {
    this.#samples += 1;
    if (isRetransmitting && !this.#wasRetransmitting)
      this.#runs = [...this.#runs, this.#samples].slice(-RUNS_MIN);
    this.#wasRetransmitting = isRetransmitting;
  }

  get isLossy(): boolean {
    const first = this.#runs.at(-RUNS_MIN);
    return first !== undefined && this.#samples - first < SAMPLES_KEPT;
  }
}
