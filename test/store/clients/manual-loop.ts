/** An event loop whose time passes only when a test advances it. */
import type { EventLoop, Timer } from '../../../src/runtime/support/event-loop.js';

interface ManualTimer {
  dueMs: number;
  readonly periodMs: number | undefined;
  run(): void;
}

export class ManualLoop implements EventLoop {
  timers: ManualTimer[] = [];
  #nowMs = 0;
  readonly unixMs = (): number => this.#nowMs;
  readonly elapsedMs = this.unixMs;
  readonly random = (): number => 0;
  readonly soon = (run: () => void): void => void this.after(0, run);
  readonly gather = this.soon;

  after(delayMs: number, run: () => void, periodMs?: number): Timer {
    const timer = { dueMs: this.#nowMs + delayMs, periodMs, run };
    this.timers.push(timer);
    return timer;
  }

  every(periodMs: number, run: () => void): Timer {
    return this.after(periodMs, run, periodMs);
  }

  cancel(timer: Timer | undefined): void {
    this.timers = this.timers.filter((it) => it !== timer);
  }

  advance(ms = 0): void {
    const endMs = this.#nowMs + ms;
    for (let steps = 0; steps < 10_000; steps++) {
      const [next] = this.timers.sort((a, b) => a.dueMs - b.dueMs);
      this.#nowMs = Math.min(endMs, next?.dueMs ?? endMs);
      if (next === undefined || next.dueMs > endMs) return;
      if (next.periodMs === undefined) this.cancel(next);
      else next.dueMs += next.periodMs;
      next.run();
    }
    throw new Error('the timers run in a busy loop');
  }
}
