/**
 * The actors of the `exactly-once` scenario: a server that keeps a total, and clients whose
 * additions must count exactly once despite loss, duplication and crashes.
 *
 * This is the smallest protocol that needs every host guarantee: request timeouts, writes before
 * replies, and a disk that survives crashes. A client persists each acknowledged addition before it
 * sends the next. The server persists each addition before it replies, and remembers each client's
 * latest one.
 */
import { setup } from 'xstate';
import { decode, encode } from '../../../actors/codec/positional.js';
import { defineActor } from '../../../actors/define-actor.js';
import type { ActorPorts, Address, Input, Turn } from '../../../actors/ports.js';
import { reducerFor, unchanged } from '../../../machines/reducer.js';

/** One addition, as the server stores it in its log. */
export interface Entry {
  readonly client: Address;
  /** 1, 2, 3, … for each client. */
  readonly seq: number;
  readonly amount: number;
}

/** The amount of a client's n-th addition. It depends only on `seq`, so a retry repeats it. */
export function amountOf(seq: number): number {
  return 1 + ((seq * 7919) % 100);
}

export function decodeEntry(record: Uint8Array): Entry {
  const [client, seq, amount] = decode(record) as [Address, number, number];
  return { client, seq, amount };
}

// ---- the server

export interface ServerInput {
  /** Injected bugs; see `exactly-once.ts`. */
  readonly answersEarly: boolean;
  readonly addsTwice: boolean;
  readonly forgets: boolean;
}

interface LastAddition {
  readonly seq: number;
  readonly total: number;
}

export interface ServerContext extends ServerInput {
  readonly total: number;
  /** The last addition of each client, and the total after it. */
  readonly last: Readonly<Record<Address, LastAddition>>;
  /** The number of records written in this incarnation. It is the token of the last write. */
  readonly written: number;
}

interface Addition extends Entry {
  readonly correlation: number;
}

type ServerEvent =
  | { readonly type: 'additions'; readonly additions: readonly Addition[] }
  | { readonly type: 'persisted'; readonly upTo: number };

type ServerEffect =
  | { readonly type: 'save'; readonly entry: Entry; readonly token: number }
  | {
      readonly type: 'answer';
      readonly to: Address;
      readonly correlation: number;
      readonly seq: number;
      readonly total: number;
      readonly after: 'now' | 'durable';
    };

const onServer = reducerFor<ServerContext, ServerEvent, ServerEffect>();

function add(
  context: ServerContext,
  { additions }: { readonly additions: readonly Addition[] },
): readonly [ServerContext, readonly ServerEffect[]] {
  const effects: ServerEffect[] = [];
  let { total, last, written } = context;
  for (const { client, seq, amount, correlation } of additions) {
    const known = last[client]?.seq ?? 0;
    // Ignore a late duplicate. The client has its reply, because it has sent a newer addition.
    if (seq < known) continue;
    if (seq > known || context.addsTwice) {
      total += amount;
      written++;
      last = { ...last, [client]: { seq, total } };
      effects.push({ type: 'save', entry: { client, seq, amount }, token: written });
    }
    const answered = last[client] as LastAddition;
    const after = context.answersEarly ? 'now' : 'durable';
    effects.push({ type: 'answer', to: client, correlation, ...answered, after });
  }
  return [{ ...context, total, last, written }, effects];
}

const serverMachine = setup({
  types: {} as {
    context: ServerContext;
    events: ServerEvent;
    emitted: ServerEffect;
    input: ServerContext;
  },
  actions: {
    add: onServer('additions', add),
    note: onServer('persisted', unchanged),
  },
}).createMachine({
  id: 'ledger-server',
  description: 'Adds up the amounts that clients send, and deduplicates retries.',
  context: ({ input }) => input,
  on: { additions: { actions: 'add' }, persisted: { actions: 'note' } },
});

export const serverBinding = {
  definition: defineActor<typeof serverMachine, ActorPorts, ServerInput>(serverMachine, {
    boot: ({ input, records }) => {
      let total = 0;
      const last: Record<Address, LastAddition> = {};
      for (const { client, seq, amount } of input.forgets ? [] : [...records].map(decodeEntry)) {
        total += amount;
        last[client] = { seq, total };
      }
      return { ...input, total, last, written: 0 };
    },
    receive: (inputs) => {
      const additions = inputs.flatMap(toAddition);
      const persisted = inputs.filter((input) => input.type === 'persisted');
      return additions.length > 0 ? [{ type: 'additions', additions }, ...persisted] : persisted;
    },
    perform: {
      save: ({ entry: { client, seq, amount }, token }, { storage }) => {
        storage.write([encode([client, seq, amount])], token);
      },
      answer: ({ to, correlation, seq, total, after }, { router }) => {
        const payload = encode([seq, total]);
        router.send({ to, kind: 'custom', rpc: 'reply', correlation, payload, after });
      },
    },
  }),
};

function toAddition(input: Input): Addition[] {
  if (input.type !== 'message' || input.envelope.rpc !== 'request') return [];
  const { from, correlation, payload } = input.envelope;
  const [seq, amount] = decode(payload) as [number, number];
  return [{ client: from, seq, amount, correlation }];
}

// ---- the client

export interface ClientInput {
  readonly server: Address;
  /** The number of additions that the client makes. */
  readonly goal: number;
  /** Injected bug: continues before the reply has been persisted. */
  readonly runsAhead: boolean;
}

export interface ClientContext extends ClientInput {
  /** The number of additions that the server has acknowledged. */
  readonly acknowledged: number;
  /** The total in the last reply, or 0 before the first reply since the client's start. */
  readonly lastTotal: number;
  /** The id of the latest request. Its reply carries the same id. */
  readonly correlation: number;
}

type ClientEvent =
  | { readonly type: 'wake' }
  | {
      readonly type: 'answered';
      readonly seq: number;
      readonly total: number;
      readonly thinkMicros: number;
    }
  | { readonly type: 'unanswered'; readonly backoffMicros: number }
  | { readonly type: 'persisted'; readonly upTo: number };

type ClientEffect =
  | {
      readonly type: 'request';
      readonly to: Address;
      readonly seq: number;
      readonly correlation: number;
      readonly after: 'now' | 'durable';
    }
  | { readonly type: 'save'; readonly seq: number }
  | { readonly type: 'setTimer'; readonly timer: string; readonly delayMicros: number };

const REQUEST_TIMEOUT_MICROS = 500_000;
const THINK_MICROS_MAX = 800_000;
const BACKOFF_MICROS_MAX = 200_000;

const onClient = reducerFor<ClientContext, ClientEvent, ClientEffect>();

function ask(context: ClientContext): readonly [ClientContext, readonly ClientEffect[]] {
  const correlation = context.correlation + 1;
  const seq = context.acknowledged + 1;
  const after = context.runsAhead ? 'now' : 'durable';
  const effect: ClientEffect = { type: 'request', to: context.server, seq, correlation, after };
  return [{ ...context, correlation }, [effect]];
}

const clientMachine = setup({
  types: {} as {
    context: ClientContext;
    events: ClientEvent;
    emitted: ClientEffect;
    input: ClientContext;
  },
  guards: { isFinished: ({ context }) => context.acknowledged >= context.goal },
  actions: {
    ask: onClient('*', ask),
    acknowledge: onClient('answered', (context, { seq, total, thinkMicros }) => [
      { ...context, acknowledged: seq, lastTotal: total },
      [
        { type: 'save', seq },
        { type: 'setTimer', timer: 'wake', delayMicros: thinkMicros },
      ],
    ]),
    retryLater: onClient('unanswered', (context, { backoffMicros }) => [
      context,
      [{ type: 'setTimer', timer: 'wake', delayMicros: backoffMicros }],
    ]),
  },
}).createMachine({
  id: 'ledger-client',
  initial: 'deciding',
  context: ({ input }) => input,
  states: {
    deciding: {
      description: 'A restarted client may have finished before its crash.',
      always: [{ guard: 'isFinished', target: 'done' }, { target: 'asking' }],
    },
    asking: {
      description: 'One addition is in flight.',
      entry: 'ask',
      on: {
        answered: { target: 'thinking', actions: 'acknowledge' },
        unanswered: { target: 'thinking', actions: 'retryLater' },
      },
    },
    thinking: {
      description: 'Waits before the next addition, or before it repeats one.',
      meta: { timers: { wake: '0..0.8s' } },
      on: { wake: 'deciding' },
    },
    done: { description: 'All additions are acknowledged.' },
  },
});

export const clientBinding = {
  definition: defineActor<typeof clientMachine, ActorPorts, ClientInput>(clientMachine, {
    boot: ({ input, records }) => {
      let acknowledged = 0;
      for (const record of records) acknowledged = (decode(record) as [number])[0];
      // Request ids can restart at 0, because the host drops replies to an earlier incarnation.
      return { ...input, acknowledged, lastTotal: 0, correlation: 0 };
    },
    receive: (inputs, turn) => inputs.flatMap((input) => toClientEvent(input, turn)),
    perform: {
      request: ({ to, seq, correlation, after }, { router }) => {
        router.send({
          to,
          kind: 'custom',
          rpc: 'request',
          correlation,
          payload: encode([seq, amountOf(seq)]),
          timeoutMicros: REQUEST_TIMEOUT_MICROS,
          after,
        });
      },
      save: ({ seq }, { storage }) => storage.write(encode([seq]), seq),
      setTimer: ({ timer, delayMicros }, { timers }) => timers.set(timer, delayMicros),
    },
  }),
};

function toClientEvent(input: Input, turn: Turn): ClientEvent[] {
  switch (input.type) {
    case 'message': {
      const [seq, total] = decode(input.envelope.payload) as [number, number];
      return [{ type: 'answered', seq, total, thinkMicros: turn.draw() % THINK_MICROS_MAX }];
    }
    case 'noReply':
      return [{ type: 'unanswered', backoffMicros: turn.draw() % BACKOFF_MICROS_MAX }];
    case 'timer':
      return [{ type: 'wake' }];
    case 'persisted':
      return [input];
    case 'completed':
      return [];
  }
}
