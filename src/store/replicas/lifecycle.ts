/** Runs the `store` statechart for one server. The simulator runs this class unchanged. */
import { createStepper } from '../../../machines/step.js';
import {
  type Stage,
  type StoreEvent,
  type StoreState,
  storeMachine,
} from '../../../machines/store/lifecycle.js';

export class Lifecycle {
  readonly #stepper = createStepper(storeMachine);
  readonly #listeners: ((before: StoreState) => void)[] = [];
  #snapshot = this.#stepper.initial(undefined)[0];

  get state(): StoreState {
    const { value } = this.#snapshot;
    return typeof value === 'string' ? value : (value.running as Stage);
  }

  /** The reason why this server must not serve, if it is in conflict with another cluster. */
  get conflict(): string | undefined {
    return this.#snapshot.context.conflict;
  }

  /** Whether the start has finished. It stays true during a conflict and a shutdown. */
  get hasServed(): boolean {
    return this.#snapshot.context.stage === 'serving';
  }

  get isStopping(): boolean {
    return this.state === 'draining' || this.state === 'stopped';
  }

  send(event: StoreEvent): void {
    const { state, conflict } = this;
    if (state === 'stopped') return;
    [this.#snapshot] = this.#stepper.step(this.#snapshot, event);
    if (this.state === state && this.conflict === conflict) return;
    for (const listener of this.#listeners) listener(state);
  }

  /** Begins or changes a conflict, or ends it if `reason` is undefined. */
  readonly setConflict = (reason: string | undefined): void => {
    this.send(reason === undefined ? { type: 'conflictEnded' } : { type: 'conflictFound', reason });
  };

  /** Calls the listener, with the previous state, whenever the state or the conflict changes. */
  onChange(listener: (before: StoreState) => void): void {
    this.#listeners.push(listener);
  }
}
