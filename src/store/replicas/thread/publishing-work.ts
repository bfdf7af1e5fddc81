/** Adds a `Speaker`, which publishes events about applied commands, to a leader's other work. */
import type { Address, Input, Micros, RouterPort, TimersPort } from '../../../../actors/ports.js';
import type { LeaderWork } from '../../../../actors/rsm/leader-work.js';

export interface Speaker {
  begin(router: RouterPort): void;
  /** Starts publishing. The replica leads and has applied all entries of earlier terms. */
  speak(): void;
  fallSilent(): void;
  /** Runs `run` without publishing, because another group already published its events. */
  quietly(run: () => void): void;
  /** Returns true if it consumed the input. */
  take(input: Input, now: Micros): boolean;
  /** Publishes the pending events. Called after the applied commands have been answered. */
  flush(): void;
}

export class PublishingWork implements LeaderWork {
  readonly #work: LeaderWork | undefined;
  readonly #speaker: Speaker;

  constructor(work: LeaderWork | undefined, speaker: Speaker) {
    this.#work = work;
    this.#speaker = speaker;
  }

  begin(router: RouterPort, wake: () => void): void {
    this.#speaker.begin(router);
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
    this.#speaker.speak();
  }

  resigned(): void {
    this.#speaker.fallSilent();
    this.#work?.resigned();
  }

  take(input: Input, now: Micros): boolean {
    return this.#speaker.take(input, now) || this.#work?.take(input, now) === true;
  }

  drive(now: Micros, timers: TimersPort): readonly Uint8Array[] {
    return this.#work?.drive(now, timers) ?? [];
  }

  isPressing(): boolean {
    return this.#work?.isPressing() === true;
  }

  settled(): void {
    this.#work?.settled?.();
    this.#speaker.flush();
  }
}
