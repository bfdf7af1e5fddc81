/** Adds a `Publisher`, which publishes events about applied commands, to a leader's other work. */
import type { Address, Input, Micros, RouterPort, TimersPort } from '../../../../actors/ports.js';
import type { LeaderWork } from '../../../../actors/rsm/leader-work.js';

export interface Publisher {
  /** If present, a sharded group replaces this with its own function. */
  servesShard?: (shard: number) => boolean;
  /** The number of watches that the publisher serves, if its content has watches. */
  readonly watcherCount?: number;
  /** See `LeaderWork`, as for `drive`. */
  begin(router: RouterPort, wake: () => void): void;
  drive?(timers: TimersPort): void;
  /** Starts publishing. The replica leads and has applied all entries of earlier terms. */
  startPublishing(): void;
  stopPublishing(): void;
  /** Runs `run` without publishing, because another group already published its events. */
  quietly(run: () => void): void;
  /** Returns true if it consumed the input. */
  take(input: Input, now: Micros): boolean;
  /** Publishes the pending events. Called after the applied commands have been answered. */
  flush(): void;
}

export class PublishingWork implements LeaderWork {
  readonly #work: LeaderWork | undefined;
  readonly #publisher: Publisher;

  constructor(work: LeaderWork | undefined, publisher: Publisher) {
    this.#work = work;
    this.#publisher = publisher;
  }

  begin(router: RouterPort, wake: () => void): void {
    this.#publisher.begin(router, wake);
    this.#work?.begin(router, wake);
  }

  readdress(nodes: readonly Address[]): void {
    this.#work?.readdress?.(nodes);
  }

  elected(): void {
    this.#work?.elected();
  }

  arrived(): void {
    this.#work?.arrived?.();
    this.#publisher.startPublishing();
  }

  resigned(): void {
    this.#publisher.stopPublishing();
    this.#work?.resigned();
  }

  take(input: Input, now: Micros): boolean {
    return this.#publisher.take(input, now) || this.#work?.take(input, now) === true;
  }

  drive(now: Micros, timers: TimersPort): readonly Uint8Array[] {
    this.#publisher.drive?.(timers);
    return this.#work?.drive(now, timers) ?? [];
  }

  needsDrive(): boolean {
    return this.#work?.needsDrive() === true;
  }

  settled(): void {
    this.#work?.settled?.();
    this.#publisher.flush();
  }
}
