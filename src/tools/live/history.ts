/** Keeps a system's recent events, so that a browser can show what happened before it connected. */
import type { TraceEvent } from '../../runtime/trace/record.js';
import { Roster } from './roster.js';

/** Beyond this much JSON, the oldest events are dropped. It is below a browser's send buffer. */
const CHARS_MAX = 900_000;

export class History {
  readonly #batches: { readonly events: readonly TraceEvent[]; readonly chars: number }[] = [];
  #chars = 0;
  /** The actors' states before the oldest event that is kept. */
  readonly #start = new Roster();
  #startAt = 0;

  /** `chars` is the length of the events as JSON. */
  add(events: readonly TraceEvent[], chars: number): void {
    if (events.length === 0) return;
    this.#batches.push({ events, chars });
    this.#chars += chars;
    while (this.#chars > CHARS_MAX) {
      const oldest = this.#batches.shift();
      if (oldest === undefined) return;
      this.#chars -= oldest.chars;
      this.#start.update(oldest.events);
      this.#startAt = oldest.events.at(-1)?.at ?? 0;
    }
  }

  events(): readonly TraceEvent[] {
    return [...this.#start.events(this.#startAt), ...this.#batches.flatMap((it) => it.events)];
  }
}
