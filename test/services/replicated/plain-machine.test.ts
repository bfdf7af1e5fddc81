import { isDeepStrictEqual } from 'node:util';
import { test } from 'tap';
import { encodeStructured } from '../../../src/runtime/structured/structured.js';
import { PlainMachine, resultOf } from '../../../src/services/replicated/plain-machine.js';
import Notes from '../../fixtures/notes.js';

const CONTEXT = { index: 1, timeMicros: 0 };
const bytesOf = (value: unknown) => encodeStructured(value, { isStrict: true });

const account = { owner: 'ann', samples: Float64Array.of(1.5, Number.NaN, -0) };
const OPERATIONS = [
  account,
  new Map([['ann', account]]),
  new Set(['ann', account]),
  [account, { again: account }],
  new Date(5),
  Object.assign(new Array(3), { 2: -0 }),
];

test('replicated: operations, results and snapshots preserve value types', (t) => {
  const machine = new PlainMachine(new Notes());
  for (const operation of OPERATIONS) {
    const result = resultOf(machine.apply(bytesOf(operation), CONTEXT));
    t.ok(isDeepStrictEqual(result, operation));
  }
  const other = new PlainMachine(new Notes());
  other.restore(machine.snapshot());
  for (const it of [machine, other]) {
    const notes = resultOf(it.read(bytesOf(null), { ...CONTEXT, nowMicros: 0 }));
    t.ok(isDeepStrictEqual(notes, OPERATIONS));
  }
  t.end();
});

/** Finds an account by its name, and changes it in a list: they are one object. */
class Linked {
  #list: { name: string; count: number }[] = [];
  #byName = new Map<string, { name: string; count: number }>();

  apply(name: unknown): unknown {
    let found = this.#byName.get(name as string);
    if (found === undefined) {
      found = { name: name as string, count: 0 };
      this.#list.push(found);
      this.#byName.set(found.name, found);
    }
    found.count++;
    return this.#list.map(({ count }) => count);
  }

  snapshot(): unknown {
    return { list: this.#list, byName: this.#byName };
  }

  restore(state: unknown): void {
    const { list, byName } = state as { list: []; byName: Map<string, never> };
    this.#list = list;
    this.#byName = byName;
  }
}

test('replicated: a replica restored from a snapshot answers like one that replayed the log', (t) => {
  const first = new PlainMachine(new Linked());
  for (const name of ['a', 'b', 'a']) first.apply(bytesOf(name), CONTEXT);
  const second = new PlainMachine(new Linked());
  second.restore(first.snapshot());
  for (const name of ['a', 'b', 'c']) {
    const results = [first, second].map((it) => it.apply(bytesOf(name), CONTEXT));
    t.same(results[0], results[1]);
    t.equal((resultOf(results[1] as Uint8Array) as number[])[0], 3);
  }
  t.end();
});
