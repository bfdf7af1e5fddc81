/**
 * Delays a replica's snapshots until its code has passed the check of `restore()`. The replica
 * sends samples to the `SnapshotChecker` of its server, and keeps serving meanwhile.
 *
 * A state with instances of classes depends on `restore()` to rebuild them, and an earlier pass
 * cannot show that it does. Each such state therefore needs a pass of its own. The state changes
 * during the check, so the replica then writes the state that it sampled, and not the present one.
 */
import type { MessagePort } from 'node:worker_threads';
import type { SnapshotGate } from '../../store/replicas/thread/replica-node.js';
import type { Sample } from './snapshot-check.js';

export interface CheckRequest {
  /** Counts the samples of one incarnation of a replica. */
  readonly number: number;
  readonly sample: Sample;
}

/**
 * `passed`: the replica may write any snapshot of plain data. `passedSample`: it may write the
 * sample with this number. `unchecked`: it must send a sample first.
 */
export type Verdict = 'passed' | { readonly passedSample: number } | 'unchecked';

export interface GatedState {
  sample(): Sample;
  /** Returns undefined if the encoding fails, or if the state is not plain data. */
  encodePlain(): Uint8Array | undefined;
  /** Sets the bytes of the snapshot that the replica takes in this turn. */
  prepare(bytes: Uint8Array): void;
}

export class CheckedGate implements SnapshotGate {
  readonly #state: GatedState;
  /** The replica has received `passed`, and no `unchecked` since. */
  #isTrusted = false;
  #port: MessagePort | undefined;
  #sampleCount = 0;
  /** The sample that waits for its verdict. `write` is absent if `snapshot()` has failed. */
  #pending: { readonly number: number; write?: () => void } | undefined;
  /** The number of refusals since the last sample got its verdict. */
  #refusals = 0;

  constructor(state: GatedState) {
    this.#state = state;
  }

  allows(capture: () => () => void): boolean {
    if (this.#pending === undefined) {
      const bytes = this.#isTrusted ? this.#state.encodePlain() : undefined;
      if (bytes !== undefined) {
        this.#state.prepare(bytes);
        return true;
      }
      if (this.#port !== undefined) this.#sendSample(this.#port, capture);
    }
    this.#refusals++;
    return false;
  }

  connect(port: MessagePort, takeSnapshot: () => void): void {
    this.#port = port;
    this.#pending = undefined;
    port.on('message', (verdict: Verdict) => {
      if (verdict === 'passed') this.#isTrusted = true;
      else if (verdict === 'unchecked') {
        // An idle replica does not send the state that has just failed again.
        const isWanted = this.#refusals > 1;
        this.#isTrusted = false;
        this.#endCheck();
        if (isWanted) takeSnapshot();
      } else if (verdict.passedSample === this.#pending?.number) {
        const { write } = this.#pending;
        this.#endCheck();
        write?.();
      }
    });
    if (this.#refusals > 0) takeSnapshot();
  }

  #sendSample(port: MessagePort, capture: () => () => void): void {
    const sample = this.#state.sample();
    const number = ++this.#sampleCount;
    this.#pending = { number };
    if ('bytes' in sample) {
      this.#state.prepare(sample.bytes);
      this.#pending.write = capture();
    }
    port.postMessage({ number, sample } satisfies CheckRequest);
  }

  #endCheck(): void {
    this.#pending = undefined;
    this.#refusals = 0;
  }
}
