/**
 * Delays a replica's snapshots until its code has passed the check of `restore()`. The replica
 * sends samples to the `SnapshotChecker` of its server, and keeps serving meanwhile.
 */
import type { MessagePort } from 'node:worker_threads';
import type { SnapshotGate } from '../../store/replicas/thread/replica-node.js';
import { isInitial, type Sample } from './snapshot-check.js';

/**
 * `passed`: the replica may write any snapshot. `passedOnce`: it may write one now.
 * `passedInitial`: it may write only the initial state. `unchecked`: it must send a sample first.
 */
export type Verdict = 'passed' | 'passedOnce' | 'passedInitial' | 'unchecked';

export class CheckedGate implements SnapshotGate {
  readonly #sample: () => Sample;
  #port: MessagePort | undefined;
  #verdict: Verdict = 'unchecked';
  /** The replica has sent a sample, and has received no verdict since. */
  #isWaiting = false;
  /** The number of refusals since the last verdict. */
  #refusals = 0;

  constructor(sample: () => Sample) {
    this.#sample = sample;
  }

  allows(): boolean {
    if (this.#verdict === 'passed') return true;
    if (this.#verdict === 'passedOnce') {
      this.#verdict = 'unchecked';
      return true;
    }
    if (this.#port !== undefined && !this.#isWaiting) {
      const sample = this.#sample();
      if (this.#verdict === 'passedInitial' && isInitial(sample)) return true;
      this.#isWaiting = true;
      this.#port.postMessage(sample);
    }
    this.#refusals++;
    return false;
  }

  connect(port: MessagePort, takeSnapshot: () => void): void {
    this.#port = port;
    this.#isWaiting = false;
    port.on('message', (verdict: Verdict) => {
      // An idle replica does not send the state that has just failed again.
      const isRepeat = verdict === 'unchecked' && this.#refusals === 1;
      const isWanted = this.#refusals > 0 && !isRepeat;
      // A single pass must not be saved for a later state.
      this.#verdict = verdict === 'passedOnce' && !isWanted ? 'unchecked' : verdict;
      this.#isWaiting = false;
      this.#refusals = 0;
      if (isWanted) takeSnapshot();
    });
    if (this.#refusals > 0) takeSnapshot();
  }
}
