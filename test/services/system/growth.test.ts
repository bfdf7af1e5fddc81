// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** Actors with many timers, and families with many members. The tests count work, and not time. */
import { test } from 'tap';
import * as xstate from 'xstate';
import { stream } from '../../../src/runtime/random/prng.js';
import { memberAddress } from '../../../src/services/system/messaging/addresses.js';
import { encodeMessage, withRoute } from '../../../src/services/system/messaging/messages.js';
import { message, TestHost } from './test-host.js';

const x: any = xstate;
/** An event has a list of orders: `[id]` cancels, `[id, delay]` sets a timer, and `[]` throws. */
const reminders = x.createMachine({
  on: {
    run: {
      actions: x.enqueueActions(({ enqueue, event }: any) => {
        for (const [id, delay] of event.orders) {
          if (id === undefined) enqueue(() => JSON.parse('{'));
          else if (delay === undefined) enqueue.cancel(id);
          else enqueue.raise({ type: 'due', id }, { id, delay });
        }
      }),
    },
    due: { actions: x.emit(({ event }: any) => ({ type: event.id })) },
  },
});
const run = (...orders: unknown[][]) => ({ type: 'run', orders });
const range = (count: number) => Array.from({ length: count }, (_, at) => at);

function toMember(key: string, event: any, kind: 'awaited' | 'remove' = 'awaited') {
  const route = { from: 'application', to: memberAddress('me', key) };
  const payload = withRoute(encodeMessage(kind, event), route);
  return message(event, { from: 'application', rpc: 'request', payload });
}

/** Returns the keys of all pages, and calls `between` after each page. */
function pagedKeys(host: TestHost, between = (_last: string): void => {}): string[] {
  const keys: string[] = [];
  for (let count = -1; count < keys.length; between(keys.at(-1) as string)) {
    count = keys.length;
    const filter = { state: undefined, status: undefined, limit: 20, after: keys.at(-1) };
    host.queries.list((page) => keys.push(...page.map(({ key }) => key).sort()), filter);
    host.settle();
  }
  return keys;
}

/** Returns the total size of the maps that `work` iterates over or copies. */
function scannedEntries(work: () => void): number {
  const prototype: any = Map.prototype;
  const methods = [Symbol.iterator, 'keys', 'values'].map((it) => [it, prototype[it]]);
  let count = 0;
  for (const [name, original] of methods) {
    prototype[name] = function (this: Map<unknown, unknown>) {
      count += this.size;
      return original.call(this);
    };
  }
  try {
    work();
  } finally {
    for (const [name, original] of methods) prototype[name] = original;
  }
  return count;
}

test('growth: a step that sets, cancels or fires a timer does not scan the others', async (t) => {
  const count = 500;
  for (const isFamily of [false, true]) {
    const host = new TestHost({ machine: reminders }, [], { isFamily });
    const send = (event: any) => host.receive(isFamily ? toMember('a', event) : message(event));
    const scanned = scannedEntries(() => {
      for (const at of range(count)) send(run([`t${at}`, count - at]));
      for (const at of range(count / 2)) send(run([`t${2 * at}`]));
      while (host.timers.size > 0) {
        host.now += count * 1000;
        host.turn();
      }
    });
    const left = range(count / 2).map((at) => ({ type: `t${count - 1 - 2 * at}` }));
    t.same(host.emitted, left);
    t.ok(scanned < 10 * count, `${scanned} entries were scanned`);
  }
});

test('growth: a failed step leaves the timers, their ids and their order as they were', async (t) => {
  // A machine with many timers has an index of their ids.
  for (const count of [4, 40]) {
    for (const persist of [false, true]) {
      const host = new TestHost({ machine: reminders, persist });
      host.turn(run(...range(count).map((at) => [`t${at}`, 5]))).settle();
      const written = host.records.length;
      host.turn(run(['t0'], ['t1', 1], ['new', 1], ['t2'], ['t2', 1], ['t2'], []), run());
      t.same([host.exceptions.length, host.settle().records.length], [1, written]);
      // Only the latest timer with an id can be cancelled, so the first `t3` stays.
      host.turn(run(['t1'], ['t2'], ['t3', 1], ['t3'], ['new']));
      host.now = 5000;
      const left = range(count).filter((at) => at !== 1 && at !== 2);
      t.same(
        host.turn().settle().emitted,
        left.map((at) => ({ type: `t${at}` })),
      );
    }
  }
});

test('growth: pages need one scan of the members, and follow later changes', async (t) => {
  const random = stream(1, 'members');
  const host = new TestHost({ machine: reminders }, [], { isFamily: true });
  const keys = new Set<string>();
  const create = (key: string): void => {
    keys.add(key);
    host.receive(toMember(key, run()));
  };
  const remove = (key: string): void => {
    keys.delete(key);
    host.receive(toMember(key, { type: 'remove' }, 'remove'));
  };
  // Escaped characters sort differently in an address than in a key.
  const newKey = (): string => `${'#$@A'[random.uint32() % 4]}${random.uint32() % 1000}`;
  while (keys.size < 800) create(newKey());
  const scanned = scannedEntries(() => pagedKeys(host));
  t.ok(scanned < 2 * keys.size, `${scanned} entries were scanned`);

  for (const key of [...keys].filter((it) => it < 'A')) remove(key);
  for (const key of ['', 'z', ...range(400).map(newKey)]) create(key);
  const sorted = [...keys].sort();
  t.strictSame(pagedKeys(host, remove), sorted, 'the member of a cursor may be gone');
  t.strictSame(pagedKeys(host), [...keys].sort());
  for (const key of [...keys]) remove(key);
  create('again');
  t.strictSame(pagedKeys(host), ['again']);
});
