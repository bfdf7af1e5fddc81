/**
 * Test and client scripts, written as generators. A script yields a sleep time in milliseconds or a
 * pending result, and the host resumes it. The same script therefore runs in virtual or real time,
 * and many can run concurrently on one thread.
 *
 *     function* hurry(lab: RaftLab): Script<number> {
 *       yield* sleep(50);
 *       return yield* lab.one('x', { servers: 3 });
 *     }
 */
export type Script<T = void> = Generator<number | Pending<unknown>, T, void>;

/** Something that will be there later. */
export class Pending<T> {
  #settled: { readonly value: T } | undefined;
  #waiters: (() => void)[] = [];

  static of<T>(value: T): Pending<T> {
    const pending = new Pending<T>();
    pending.settle(value);
    return pending;
  }

  get isSettled(): boolean {
    return this.#settled !== undefined;
  }

  get value(): T {
    if (this.#settled === undefined) throw new Error('it is not there yet');
    return this.#settled.value;
  }

  /** The first value stays. */
  settle(value: T): void {
    if (this.#settled !== undefined) return;
    this.#settled = { value };
    for (const run of this.#waiters.splice(0)) run();
  }

  whenSettled(run: () => void): void {
    if (this.#settled === undefined) this.#waiters.push(run);
    else run();
  }
}

export function* sleep(millis: number): Script {
  yield millis;
}

export function* awaited<T>(pending: Pending<T>): Script<T> {
  yield pending;
  return pending.value;
}

/** Lets scripts run. */
export interface Player {
  after(millis: number, run: () => void): void;
  /** A script has thrown: it ends there. */
  failed(error: unknown): void;
}

/** Runs a script from its beginning up to its first pause, and the rest as time passes. */
export function play<T>(script: Script<T>, player: Player): Pending<T> {
  const result = new Pending<T>();
  const go = (): void => {
    try {
      for (;;) {
        const { done, value } = script.next();
        if (done === true) {
          result.settle(value);
          return;
        }
        if (typeof value === 'number') {
          player.after(value, go);
          return;
        }
        if (!value.isSettled) {
          value.whenSettled(go);
          return;
        }
      }
    } catch (error) {
      player.failed(error);
    }
  };
  go();
  return result;
}
