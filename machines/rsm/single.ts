/** The statechart of an unreplicated server, which executes each request immediately. */
import { setup } from 'xstate';
import { type Reduced, reducerFor } from '../reducer.js';

/** Identifies the client to reply to. Opaque to the machine. */
type Caller = unknown;

interface SingleContext {
  /** The number of entries executed so far. */
  readonly lastApplied: number;
}

export interface Asked {
  readonly caller: Caller;
  /** Commands are encoded like a log entry and may change state. Queries only read. */
  readonly kind: 'commands' | 'queries';
  readonly bytes: Uint8Array;
}

/** All requests received in one turn, in order. */
export type SingleEvent = {
  readonly type: 'asked';
  readonly timeMicros: number;
  readonly requests: readonly Asked[];
};

export type SingleEffect =
  | {
      readonly type: 'execute';
      readonly index: number;
      readonly timeMicros: number;
      readonly caller: Caller;
      readonly bytes: Uint8Array;
    }
  | {
      readonly type: 'read';
      readonly timeMicros: number;
      readonly caller: Caller;
      readonly bytes: Uint8Array;
    };

const on = reducerFor<SingleContext, SingleEvent, SingleEffect>();

function serve(context: SingleContext, event: SingleEvent): Reduced<SingleContext, SingleEffect> {
  const { timeMicros } = event;
  let { lastApplied } = context;
  const effects = event.requests.map(({ caller, kind, bytes }): SingleEffect => {
    if (kind === 'queries') return { type: 'read', timeMicros, caller, bytes };
    lastApplied++;
    return { type: 'execute', index: lastApplied, timeMicros, caller, bytes };
  });
  return [{ lastApplied }, effects];
}

export const singleMachine = setup({
  types: {} as {
    context: SingleContext;
    events: SingleEvent;
    emitted: SingleEffect;
    tags: 'leads';
  },
  actions: { serve: on('asked', serve) },
}).createMachine({
  id: 'single',
  meta: { labels: 'descriptions' },
  description: 'A single server without replication.',
  context: { lastApplied: 0 },
  initial: 'serving',
  states: {
    serving: {
      description: 'Executes commands in arrival order.',
      tags: 'leads',
      on: { asked: { actions: 'serve' } },
    },
  },
});
