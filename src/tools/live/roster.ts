/** Keeps the latest known state of each actor, for browsers that connect later. */

import { getOrAdd } from '../../../actors/get-or-add.js';
import type { Address, Micros } from '../../../actors/ports.js';
import type { TraceBody, TraceEvent } from '../../runtime/trace/record.js';
import { ownerOf } from '../../services/system/messaging/addresses.js';

const KEPT = new Set<TraceBody['type']>(['state', 'exit', 'server', 'pause', 'resume']);

export class Roster {
  readonly #last = new Map<Address, Map<TraceBody['type'], TraceEvent>>();
  /** The last error of each actor, which stays until `LivePage` clears it. */
  readonly #errors = new Map<Address, TraceEvent>();

  update(events: readonly TraceEvent[]): void {
    for (const event of events) {
      if (event.type === 'restart' || event.type === 'spawn') this.#last.delete(event.actor);
      if (event.type === 'server' && !event.isReached) {
        // The server is unreachable, so the stored state of its actors is out of date. Discard it.
        for (const actor of event.actors) this.#last.set(actor, new Map());
      }
      if (event.type === 'log') {
        if (event.level === 'error') this.#errors.set(ownerOf(event.actor), event);
        if (event.fields?.['clearsException']) this.#errors.delete(event.actor);
      }
      if (KEPT.has(event.type)) this.#keep(event);
    }
  }

  knows(actor: Address): boolean {
    return this.#last.has(actor);
  }

  forget(): void {
    this.#last.clear();
    this.#errors.clear();
  }

  /** Returns the kept events, all with the timestamp `at`. */
  events(at: Micros): readonly TraceEvent[] {
    const all = [...this.#last.values()].flatMap((events) => [...events.values()]);
    all.push(...this.#errors.values());
    return all.sort((a, b) => a.seq - b.seq).map((event) => ({ ...event, at }));
  }

  #keep(event: TraceEvent): void {
    const events = getOrAdd(this.#last, event.actor, () => new Map());
    if (event.type === 'exit') events.clear();
    if (event.type === 'resume') events.delete('pause');
    else events.set(event.type, withChart(event, events.get('state')));
  }
}

/** Only an actor's first sample has its chart, so the chart is copied to the later samples. */
function withChart(event: TraceEvent, before: TraceEvent | undefined): TraceEvent {
  if (event.type !== 'state' || before?.type !== 'state') return event;
  return before.chart === undefined ? event : { chart: before.chart, ...event };
}
