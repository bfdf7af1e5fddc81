/**
 * Delays a replica's snapshots until its code has passed the check of `restore()`. The replica
 * sends samples to the `SnapshotChecker` of its server, and keeps serving meanwhile.
 *
 * A state with instances of classes depends on `restore()` to rebuild them, and an earlier pass
 * cannot show that it does. Each such state therefore needs a pass of its own.
 */
import type { MessagePort } from 'node:worker_threads';
import type { SnapshotGate } from '../../store/replicas/thread/replica-node.js';
import { isInitial, type Losses, type Sample } from './snapshot-check.js';

/**
 * `passed`: the replica may write any snapshot without losses. `passedOnce`: it may write one now,
 * with no other losses than those of the sample that has passed. `passedInitial`: it may write the
 * initial state. `unchecked`: it must send a sample first.
 */
export type Verdict = 'passed' | { readonly passedOnce: Losses } | 'passedInitial' | 'unchecked';

const NO_LOSSES: Losses = new Set();

export class CheckedGate implements SnapshotGate {
  readonly #sample: () => Sample;
  readonly #prepare: (allowed: Losses) => boolean;
  /** The replica has received `passed`, and no `unchecked` since. */
  #isTrusted = false;
  #port: MessagePort | undefined;
  #verdict: Verdict = 'unchecked';
  /** The replica has sent a sample, and has received no verdict since. */
  #isWaiting = false;
  /** The number of refusals since the last verdict. */
  #refusals = 0;

  /** `prepare` encodes the next snapshot. It returns false if that fails, or has other losses. */
  constructor(sample: () => Sample, prepare: (allowed: Losses) => boolean) {
    this.#sample = sample;
    this.#prepare = prepare;
  }

  allows(): boolean {
    const once = typeof this.#verdict === 'object' ? this.#verdict.passedOnce : undefined;
    if (once !== undefined) this.#verdict = 'unchecked';
    const allowed = once ?? (this.#isTrusted && !this.#isWaiting ? NO_LOSSES : undefined);
    if (allowed !== undefined && this.#prepare(allowed)) return true;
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
      this.#verdict = typeof verdict === 'object' && !isWanted ? 'unchecked' : verdict;
      if (verdict === 'passed' || verdict === 'unchecked') this.#isTrusted = verdict === 'passed';
      this.#isWaiting = false;
      this.#refusals = 0;
      if (isWanted) takeSnapshot();
    });
    if (this.#refusals > 0) takeSnapshot();
  }
}
