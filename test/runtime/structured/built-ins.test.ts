// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Every built-in class in every place that copies or compares a value: it is kept or refused. */
import { EventEmitter } from 'node:events';
import { test } from 'tap';
import * as xstate from 'xstate';
import { sentInput, withDecodedInput } from '../../../src/runtime/host/actor-input.js';
import { decodeStructured, encodeStructured } from '../../../src/runtime/structured/structured.js';
import { eventDigestOf } from '../../../src/runtime/support/event-digest.js';
import { textOrUndefined } from '../../../src/services/mapreduce/output-line.js';
import { SEED_BYTES } from '../../../src/services/replicated/entry-values.js';
import { PlainMachine, resultOf } from '../../../src/services/replicated/plain-machine.js';
import {
  SEEDED,
  SEEDED_8,
  SeededMachine,
} from '../../../src/services/replicated/seeded-machine.js';
import { RestoreCheck, sampleOf } from '../../../src/services/replicated/snapshot-check.js';
import { defineSystem, peer, sender } from '../../../src/services/system/index.js';
import { encodeSnapshot, readRecord } from '../../../src/services/system/storage/records.js';
import {
  copyOfOutcome,
  recordWithOutcomes,
} from '../../../src/services/system/storage/stored-outcomes.js';
import { replicatedScenario } from '../../../src/tools/replicated-sim/scenario.js';
import { simulate } from '../../../src/tools/sim-api/index.js';
import {
  fingerprint,
  UnsupportedModule,
} from '../../../src/tools/system-sim/exhaustive/fingerprint.js';
import { testSystem } from '../../../src/tools/system-test/index.js';
import { contentOf, DATA, ERRORS, errorContentOf, OTHERS } from '../../fixtures/built-in-values.js';
import { TestCluster } from '../../services/durable/test-cluster.js';
import { TestHost } from '../../services/system/test-host.js';
import { explored } from '../../tools/system-sim/exhaustive/explored.js';

const x: any = xstate;
const CONTEXT = { index: 1, timeMicros: 0, nowMicros: 0 };
const NOTHING = encodeStructured(null, { isStrict: true });
const REFUSAL =
  /cannot be (encoded|stored|cloned)|could not be cloned|Cannot clone|needs? transfer|transferList/;
const OLD_CLUSTER = { clusterVersion: () => 7 };

type Cluster = typeof OLD_CLUSTER | undefined;
/** Resolves with the copy of `held.value`, in an object so that a promise is not awaited. */
type Place = (held: { value: unknown }, cluster?: Cluster) => any;

/** Takes a step of a persistent actor. */
function stepped(actions: unknown, cluster: Cluster): TestHost {
  const spec = { machine: x.createMachine({ on: { go: { actions } } }), persist: true };
  const host = new TestHost(spec, [], { cluster }).turn({ type: 'go' }).settle();
  if (host.exceptions.length > 0) throw host.exceptions[0];
  return host;
}

function recordOf(host: TestHost): any {
  return readRecord(host.records.at(-1) as Uint8Array);
}

function machineWith(state: unknown) {
  return { apply: () => state, read: () => state, snapshot: () => state, restore: () => {} };
}

function commandOf(marker: Uint8Array): Uint8Array {
  return Buffer.concat([marker, Buffer.alloc(SEED_BYTES), NOTHING]);
}

/** The copy must be readable by the other servers of a cluster. */
const SHARED_PLACES: Record<string, Place> = {
  'a message': (held, cluster) =>
    stepped(
      x.sendTo(peer('other'), () => ({ type: 'a', ...held })),
      cluster,
    ).sent[0],
  'an emitted event': (held, cluster) =>
    stepped(
      x.emit(() => ({ type: 'a', ...held })),
      cluster,
    ).emitted[0],
  'a stored context': (held, cluster) =>
    recordOf(
      stepped(
        x.assign(() => held),
        cluster,
      ),
    ).context,
  'a delayed event': (held, cluster) => {
    const later = x.raise(() => ({ type: 'a', ...held }), { delay: 5 });
    return recordOf(stepped(later, cluster)).timers[0].event;
  },
  'a stored outcome': (held, cluster) => {
    const { snapshot } = stepped([], cluster);
    const state = { snapshot, timers: [], invokes: [{ id: 'a', src: 'a', input: null }] };
    const outcomes = new Map([[0, copyOfOutcome({ output: held })]]);
    const record = recordWithOutcomes(state, outcomes, 0, cluster) as Uint8Array;
    const outcome: any = readRecord(record).invokes[0]?.outcome;
    if ('unstorable' in outcome) throw new Error(outcome.unstorable);
    return outcome.output;
  },
  'a durable context': async (held, cluster) => {
    const store = new TestCluster();
    const machine = x.createMachine({ context: ({ input }: any) => input });
    await store.start(machine, {}, 'first', cluster && { cluster }).create('a', held);
    return (await store.start(machine, {}, 'second').get('a').getSnapshot()).context;
  },
  'the result of read()': (held, cluster) =>
    resultOf(new PlainMachine(machineWith(held), cluster).read(NOTHING, CONTEXT)),
};

const PLACES: Record<string, Place> = {
  ...SHARED_PLACES,
  'a call and its reply in testSystem': async (held) => {
    const echo = x.sendTo(sender, ({ event }: any) => event);
    const machine = x.createMachine({ on: { echo: { actions: echo } } });
    await using system = testSystem(defineSystem({ actors: { a: { machine, persist: true } } }));
    return await system.actors.a.ask({ type: 'echo', ...held });
  },
  'an operation': (held) => decodeStructured(encodeStructured(held, { isStrict: true })),
  'the result of apply()': (held) =>
    resultOf(new SeededMachine(machineWith(held)).apply(commandOf(SEEDED_8), CONTEXT)),
  'the input of an actor': (held) =>
    withDecodedInput(structuredClone(sentInput(held)) as any).input,
};

/** A snapshot that fails its check counts as refused. */
const snapshotted: Place = (held, cluster) => {
  const create = (state?: unknown) => ({
    apply: () => {},
    snapshot: () => state,
    restore: (it: unknown) => {
      state = it;
    },
  });
  const sample = sampleOf(create(held), { initial: undefined, hasApplied: true }, cluster);
  const problem = new RestoreCheck(create, undefined).problemOf(sample);
  if (problem === null && 'bytes' in sample) return decodeStructured(sample.bytes);
  throw new Error(`it cannot be stored: ${problem}`);
};

/** Resolves with the content of the copy, or with `refused`. */
async function verdictOf(place: Place, value: unknown): Promise<string> {
  try {
    return contentOf((await place({ value })).value);
  } catch (error) {
    if (!REFUSAL.test(String(error))) throw error;
    return 'refused';
  }
}

for (const [name, place] of Object.entries({ ...PLACES, 'a snapshot': snapshotted })) {
  test(`values: ${name} keeps all data, and keeps or refuses other built-in objects`, async (t) => {
    for (const [type, make] of Object.entries(DATA)) {
      t.equal(await verdictOf(place, make(1)), contentOf(make(1)), type);
    }
    const lost: string[] = [];
    for (const [type, make] of Object.entries(OTHERS)) {
      // Results have no methods, as the manual says.
      if (type === 'Function' && name.startsWith('the result')) continue;
      const verdict = await verdictOf(place, make(1)).catch(String);
      if (verdict !== 'refused' && verdict !== contentOf(make(1))) lost.push(`${type}: ${verdict}`);
    }
    t.same(lost, []);
  });
}

for (const [name, place] of Object.entries(PLACES)) {
  // Structured cloning copies an actor's input, with its own rule for errors.
  if (name === 'the input of an actor') continue;
  test(`values: ${name} refuses no error, and keeps the errors inside one`, async (t) => {
    for (const [type, make] of Object.entries(ERRORS)) {
      const { value } = await place({ value: make(1) });
      t.same(errorContentOf(value), errorContentOf(make(1)), type);
    }
    for (const [type, make] of Object.entries(OTHERS)) {
      // These samples are only prototypes, whose `toJSON` throws.
      if (type.startsWith('Performance')) continue;
      const inner = Object.assign(new Error('inner'), { request: { password: 'secret' } });
      const error = Object.assign(new Error('outer', { cause: make(1) }), { inner, all: [inner] });
      const { value } = await place({ value: error });
      if (value.inner.message !== 'inner' || value.all.length !== 1 || 'request' in value.inner) {
        t.fail(contentOf(value));
      }
    }
  });
}

for (const [name, place] of Object.entries({ ...SHARED_PLACES, 'a snapshot': snapshotted })) {
  test(`values: ${name} refuses a Temporal value by name below cluster version 8`, async (t) => {
    const value = Temporal.PlainDate.from('2030-05-01');
    const message = /a Temporal.PlainDate .*need cluster version 8/;
    await t.rejects(async () => place({ value }, OLD_CLUSTER), { message });
    if (place === snapshotted) return;
    const copy = await place({ value: new Error('late', { cause: value }) }, OLD_CLUSTER);
    t.not(copy.value.cause instanceof Temporal.PlainDate, true, 'an error does not carry one');
  });
}

test('values: the result of an older log entry keeps its bytes', (t) => {
  const error = Object.assign(new Error('a'), { stack: undefined, inner: new Error('b') });
  const result = [Temporal.PlainDate.from('2030-05-01'), new URLSearchParams('a=1'), error];
  // Release 0.10.0 has returned these bytes.
  const released =
    'c10a02000000030a03000000070a000000323033302d30352d30310c000000001105000000457272' +
    '6f7207050000004572726f7201000000070000006d657373616765070100000061';
  for (const command of [commandOf(SEEDED), NOTHING]) {
    const bytes = new SeededMachine(machineWith(result)).apply(command, CONTEXT);
    t.equal(Buffer.from(bytes).toString('hex'), released);
  }
  t.end();
});

test('values: the context of an actor without persist may hold any object', (t) => {
  const shown = (value: unknown, cluster?: Cluster) => {
    const machine = x.createMachine({ context: () => ({ value }) });
    const record = encodeSnapshot(new TestHost({ machine }).snapshot, undefined, cluster);
    return (readRecord(record).context as any).value;
  };
  for (const [type, make] of Object.entries(DATA)) {
    t.equal(contentOf(shown(make(1))), contentOf(make(1)), type);
  }
  t.same(shown(new Headers()), {});
  t.equal(shown(Temporal.PlainDate.from('2030-05-01'), OLD_CLUSTER), '2030-05-01');
  t.end();
});

test("values: a state machine may use instances of the user's classes", (t) => {
  class Account extends EventTarget {
    balance = 5;
  }
  class Request {
    path = '/';
  }
  class Decimal {
    readonly [Symbol.toStringTag] = 'Decimal';
    toJSON = () => '1.5';
  }
  const value = [new Account(), new Request(), new Decimal()];
  const copy = decodeStructured(encodeStructured(value, { isStrict: true }));
  t.same(copy, [{ balance: 5 }, { path: '/' }, '1.5']);
  class Bank extends EventEmitter {
    total = 5;
  }
  t.has(decodeStructured(encodeStructured(new Bank(), { isStrict: true })), { total: 5 });
  t.end();
});

test('values: no object counts as a key or a value of MapReduce', (t) => {
  const all = Object.entries({ ...DATA, ...ERRORS, ...OTHERS });
  t.same(
    all.filter(([, make]) => textOrUndefined(make(1)) !== undefined),
    [],
  );
  t.end();
});

test('values: an idempotency digest is the same for equal data, and differs otherwise', (t) => {
  for (const [type, make] of Object.entries(DATA)) {
    const [first, again, other] = [1, 1, 2].map((n) => eventDigestOf({ value: make(n) }));
    t.ok(first === again && first !== other, type);
  }
  t.end();
});

/** Returns undefined if the search refuses the value. */
function keyOf(value: unknown): string | undefined {
  try {
    return fingerprint(value, 'the state');
  } catch (error) {
    if (error instanceof UnsupportedModule) return undefined;
    throw error;
  }
}

test('values: the exhaustive search compares data and errors, and refuses the rest', (t) => {
  for (const [type, make] of Object.entries({ ...DATA, ...ERRORS })) {
    const [first, again, other] = [1, 1, 2].map((n) => keyOf(make(n)));
    t.ok(first !== undefined && first === again && first !== other, type);
  }
  t.same(
    Object.keys(OTHERS).filter((type) => keyOf(OTHERS[type]?.(1)) !== undefined),
    [],
  );
  t.end();
});

test("values: the exhaustive search compares the errors of Node's own functions", async (t) => {
  const failures = [
    () => Buffer.alloc(-1),
    () => new URL(''),
    () => AbortSignal.abort().throwIfAborted(),
  ];
  for (const fail of failures)
    t.type(keyOf(await Promise.try<unknown, []>(fail).catch((it) => it)), 'string');
});

test('values: the exhaustive search never merges values that differ in a hidden part', (t) => {
  class Coded extends Error {
    readonly #code: number;
    constructor(code: number) {
      super('failed');
      this.#code = code;
    }
    code = () => this.#code;
  }
  const key = Symbol('key');
  const hidden = (owner: object, value: number) => Object.defineProperty(owner, 'n', { value });
  const pairs: Record<string, (n: number) => unknown> = {
    'a symbol key': (n) => ({ [key]: n }),
    'a property that is not enumerable': (n) => hidden({}, n),
    'a getter': (n) => ({
      count: 0,
      get isFull() {
        return (this as any).count >= n;
      },
    }),
    'a proxy': (n) => new Proxy({}, { get: (_, name) => (name === 'n' ? n : undefined) }),
    'shared bytes': (n) => {
      const bytes = new Uint8Array(2);
      return [bytes.subarray(0, 1), bytes.subarray(n - 1, n)];
    },
    'a null prototype': (n) => (n === 1 ? {} : Object.create(null)),
    'a hole': (n) => (n === 1 ? [undefined] : new Array(1)),
    'the groups of a match': (n) => (n === 1 ? /(?<a>x)/ : /(?<b>x)/).exec('x'),
    'a field of a map': (n) => Object.assign(new Map(), { n }),
    'a field of a date': (n) => Object.assign(new Date(0), { n }),
    'a subclass of a typed array': (n) => Object.assign(new (class extends Int8Array {})(), { n }),
    'a hidden field of an error': (n) => hidden(new Error('failed'), n),
    'a private field of an error': (n) => Object.assign(new Coded(n), { code: 0 }),
    'a quota': (n) => new (globalThis as any).QuotaExceededError('full', { quota: n }),
    'the units of a duration': (n) =>
      Temporal.Duration.from(n === 1 ? { seconds: 1 } : { milliseconds: 1000 }),
  };
  for (const [name, make] of Object.entries(pairs)) {
    const [first, second] = [keyOf(make(1)), keyOf(make(2))];
    t.ok(first === undefined || first !== second, name);
  }
  t.type(keyOf([Buffer.from('a'), Buffer.from('b')]), 'string', 'buffers of one pool');
  t.end();
});

test('values: the exhaustive search finds a bug that only one Temporal value shows', (t) => {
  const searchUpTo = (limit: number) => {
    const postpone = {
      guard: ({ context }: any) => context.due.day < 4,
      actions: x.assign({ due: ({ context }: any) => context.due.add({ days: 1 }) }),
      target: 'open',
      reenter: true,
    };
    const machine = x.createMachine({
      context: { due: Temporal.PlainDate.from('2030-05-01') },
      initial: 'open',
      states: { open: { after: { 10: postpone } } },
    });
    const invariant = ({ loan }: any) => loan.context.due.day <= limit || 'too late';
    return explored({ actors: { loan: { machine, persist: true } }, invariant });
  };
  t.match(searchUpTo(3).failure, /too late/);
  t.has(searchUpTo(4), { verdict: 'complete' });
  t.end();
});

test('values: the simulator of a state machine compares and shows Temporal values', (t) => {
  const run = (restored: (due: Temporal.PlainDate) => Temporal.PlainDate) => {
    const create = (due = Temporal.PlainDate.from('2030-05-01')) => ({
      apply: (by: unknown) => (due = due.add(by as Temporal.Duration)),
      snapshot: () => ({ due }),
      restore: (state: any) => {
        due = restored(state.due);
      },
    });
    const operations = () => [Temporal.Duration.from({ days: 1 })];
    const invariant = (state: any) => state.due.year >= 2030;
    const scenario = replicatedScenario(() => ({ create, operations, invariant }));
    return simulate({ scenario, seed: 1 }).violations.map(({ detail }) => detail);
  };
  t.same(
    run((due) => due),
    [],
  );
  t.match(
    run((due) => due.with({ day: 1 }))[0],
    /state.due is Temporal.PlainDate 2030-05-01 instead of Temporal.PlainDate 2030-05-02/,
  );
  t.end();
});
