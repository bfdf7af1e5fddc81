/** The compiler checks most of this file: the build fails if an expected error is missing. */
import { test } from 'tap';
import { type AnyStateMachine, createMachine, fromPromise, type StateValue, setup } from 'xstate';
import {
  defineSystem,
  type FamilyRef,
  type MemberListOptions,
  member,
  type RunningSystem,
  type SystemDefinition,
  type SystemRequests,
  type SystemSource,
  type SystemStub,
} from '../../../src/services/system/index.js';
import { type TestSystemOptions, testSystem } from '../../../src/tools/system-test/index.js';

const charge = fromPromise<number, { cents: number }>(async ({ input }) => input.cents);
const order = setup({
  types: { events: {} as { type: 'add'; cents: number } | { type: 'pay'; note?: string } },
  actors: { charge, notify: fromPromise(async () => {}) },
  actions: { audit: () => {} },
}).createMachine({
  initial: 'open',
  states: {
    open: { on: { pay: 'paying' } },
    paying: {
      initial: 'charging',
      states: {
        charging: { invoke: { id: 'payment', src: 'charge', input: { cents: 3 }, onDone: 'paid' } },
        paid: {},
      },
    },
  },
});
/** The type of this machine has the id of each invoke. */
const till = setup({
  types: { input: {} as { cents: number }, children: {} as { payment: 'charge' } },
  actors: { charge },
}).createMachine({
  initial: 'charging',
  states: { charging: { invoke: { id: 'payment', src: 'charge', input: { cents: 3 } } } },
});
const untyped = createMachine({ initial: 'idle', states: { idle: {} } });
const families = { order: { machine: order } };
const tills = { till: { machine: till, input: { cents: 1 } } };
const shop = defineSystem({ families });

export async function listAndAsk(system: RunningSystem<typeof shop>, text: string): Promise<void> {
  const orders = system.families.order;
  await orders.list({ state: 'paying' });
  await orders.list({ state: 'paying.paid', limit: 1 });
  await orders.list({ state: { paying: 'paid' } });
  await orders.list({ state: text });
  await orders.list({ state: text === '' ? undefined : 'open' });
  await orders.list({} as MemberListOptions);
  await orders.list({ timeoutMs: 1 });
  for (const { state } of await orders.list({ limit: 1 })) await orders.list({ state });
  // @ts-expect-error: there is no such state.
  await orders.list({ state: 'opened' });
  // @ts-expect-error: there is no such child state.
  await orders.list({ state: 'paying.open' });
  // @ts-expect-error: there is no such child state.
  await orders.list({ state: { paying: 'open' } });
  const anyFamily: FamilyRef = orders;
  await anyFamily.list({ state: 'opened' });
  await anyFamily.list({ state: { a: { b: 'c' } } });
  await anyFamily.list({ state: text as StateValue });
  await ({} as FamilyRef<typeof untyped>).list({ state: { a: 'b' } });

  const { total } = await orders.get('A').ask<{ type: 'total'; total: number }>({ type: 'pay' });
  // @ts-expect-error: the reply has the given type.
  total satisfies string;
}

export function requests(loose: SystemRequests): void {
  const keys = ['A'];
  const add = { type: 'add', cents: 1 } as const;
  defineSystem({ families, requests: { order: { keys, events: ['pay', add, { send: 'pay' }] } } });
  defineSystem({ actors: families, requests: { order: [{ send: add, times: 2, as: 'ask' }] } });
  defineSystem({ families, requests: loose });
  // The compiler infers the omitted actors or families from the type of the variable.
  const systems: SystemDefinition[] = [];
  systems.push(defineSystem({ actors: families, requests: { order: ['pay'] } }));
  systems.push(defineSystem({ families, requests: { order: { keys, events: ['pay'] } } }));
  defineSystem({
    actors: { a: { machine: untyped } },
    requests: { a: ['x', { type: 'y', z: 1 }] },
  });
  // @ts-expect-error: the event has no such field.
  defineSystem({ families, requests: { order: { keys, events: [{ type: 'add', cent: 1 }] } } });
  // @ts-expect-error: the field has another type.
  defineSystem({ actors: families, requests: { order: [{ send: { type: 'add', cents: '1' } }] } });
  // @ts-expect-error: the field belongs to another event.
  defineSystem({ actors: families, requests: { order: [{ type: 'pay', cents: 1 }] } });
  // @ts-expect-error: this event needs a field.
  defineSystem({ actors: families, requests: { order: ['add'] } });
  // @ts-expect-error: there is no such event.
  defineSystem({ actors: families, requests: { order: ['cancel'] } });
  // @ts-expect-error: there is no such family.
  defineSystem({ families, requests: { orders: { keys, events: ['pay'] } } });
  // @ts-expect-error: a family needs keys.
  defineSystem({ families, requests: { order: ['pay'] } });
}

export function stubsOfChildren(anyChild: AnyStateMachine): void {
  const branch = setup({ actors: { till } }).createMachine({});
  const chain = { machine: setup({ actors: { branch } }).createMachine({}) };
  const actors = { chain };
  defineSystem({ actors, stubs: { charge: ({ input }) => input.cents, branch: () => 1 } });
  // @ts-expect-error: the input of the grandchild's promise has no such field.
  defineSystem({ actors, stubs: { charge: ({ input }) => input.cent } });
  // @ts-expect-error: the input of the machine has no such field.
  testSystem(defineSystem({ actors }), { stubs: { till: ({ input }) => input.cent } });
  // @ts-expect-error: the name has a typo.
  defineSystem({ actors, stubs: { chrage: () => 1 } });
  const loose = setup({ actors: { anyChild } }).createMachine({});
  defineSystem({ actors: { loose: { machine: loose } }, stubs: { anything: () => 1 } });
}

export function inputs(machine: AnyStateMachine, source: SystemSource): void {
  defineSystem({ actors: tills, families }) satisfies SystemDefinition;
  defineSystem({ actors: { a: { machine }, b: { machine: untyped, input: 1 } } });
  defineSystem(source);
  // @ts-expect-error: the actor needs an input.
  defineSystem({ actors: { till: { machine: till } } });
  defineSystem({ families: { till: { machine: till } } });
  // @ts-expect-error: the input has another type.
  defineSystem({ actors: { till: { machine: till, input: { cents: '1' } } } });
}

export async function memberInputs(tills: FamilyRef<typeof till>): Promise<void> {
  const ref = tills.get('A');
  (await ref.create({ input: { cents: 1 }, idempotencyKey: 'a' })).created satisfies boolean;
  await ref.send({ type: 'open' }, { create: { input: { cents: 1 } } });
  member<typeof till>('till', 'A', { create: { input: { cents: 1 } } });
  const families = { till: { machine: till } };
  const keys = ['A'];
  const create = { input: { cents: 1 } };
  defineSystem({
    families,
    requests: { till: { keys, events: [{ create }, { send: 'a', create }] } },
  });
  const wrong = { input: { cents: '1' } };
  // @ts-expect-error: the input has another type.
  await ref.create(wrong);
  // @ts-expect-error: the input has another type.
  await ref.ask({ type: 'open' }, { create: wrong });
  // @ts-expect-error: the input has another type.
  member<typeof till>('till', 'A', { create: wrong });
  // @ts-expect-error: the input has another type.
  defineSystem({ families, requests: { till: { keys, events: [{ create: wrong }] } } });
  // @ts-expect-error: the input has another type.
  defineSystem({ families: { till: { machine: till, ...wrong } } });
}

export function stubs(stub: SystemStub, options: TestSystemOptions): void {
  defineSystem({
    families,
    memory: () => ({ total: 0 }),
    stubs: {
      charge: ({ input, memory }) => (memory.total += input.cents),
      notify: ({ input }) => input.anything,
      payment: ({ input }) => input.cents,
      charge2: stub,
      audit: stub,
    },
  });
  defineSystem({ families, stubs: {} as Record<string, SystemStub> });
  defineSystem({ actors: tills, stubs: { payment: stub, '0.till.charging': stub } });
  defineSystem({ actors: { a: { machine: untyped } }, families, stubs: { chrage: stub } });
  // @ts-expect-error: the input has no such field.
  defineSystem({ families, stubs: { charge: ({ input }) => input.cent } });
  // @ts-expect-error: a declared id has the input of its logic.
  defineSystem({ actors: tills, stubs: { payment: ({ input }) => input.cent } });
  // @ts-expect-error: the memory has no such field.
  defineSystem({ families, memory: () => ({ a: 0 }), stubs: { charge: (it) => it.memory.b } });
  // @ts-expect-error: two letters are swapped.
  defineSystem({ families, stubs: { chrage: () => 1 } });
  // @ts-expect-error: a letter is missing.
  defineSystem({ families, stubs: { charg: stub } });
  // @ts-expect-error: a letter is extra.
  defineSystem({ families, stubs: { charrge: stub } });
  // @ts-expect-error: a letter is wrong.
  defineSystem({ families, stubs: { change: stub } });
  // @ts-expect-error: the machine declares its ids, and this is none of them.
  defineSystem({ actors: tills, stubs: { refund: stub } });

  testSystem(shop, options);
  testSystem(shop as SystemDefinition, { stubs: { chrage: ({ input }) => input.anything } });
  // @ts-expect-error: the input has no such field.
  testSystem(shop, { stubs: { charge: async ({ input }) => input.cent } });
  // @ts-expect-error: two letters are swapped.
  testSystem(shop, { stubs: { chrage: async () => 1 } });
}

test('types: an id names a stub, and a path names a state, also at run time', async (t) => {
  const system = testSystem(shop, { stubs: { payment: async ({ input }) => input.cents } });
  t.teardown(() => system.close());
  await system.families.order.get('A').send({ type: 'pay' });
  t.match(await system.families.order.list({ state: 'paying.paid' }), [{ key: 'A' }]);
});
