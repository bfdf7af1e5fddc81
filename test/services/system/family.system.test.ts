/** The size limit of a family's members, and its counts after random steps. */
import { isDeepStrictEqual } from 'node:util';
import { test } from 'tap';
import { stream } from '../../../src/runtime/random/prng.js';
import { NO_MEMBERS } from '../../../src/runtime/trace/samples.js';
import { memberAddress } from '../../../src/services/system/messaging/addresses.js';
import { add, call, familyOf, remove } from './test-family.js';

test('family: the limit of 16 MiB applies to each member', async (t) => {
  const text = 'x'.repeat(9 * 2 ** 20);
  const { sent } = familyOf().receive(add('a', text), add('b', text), add('a', text)).sync();
  t.match(sent, [
    { type: 'handled' },
    { type: 'handled' },
    { error: { message: /exceeds 16 MiB/ } },
  ]);
});

test('family: the counts agree with the list after any steps, crashes and restarts', async (t) => {
  const random = stream(136, 'counts');
  for (const persist of [false, true]) {
    const more = { persist, expireAfterMs: 5000 };
    let host = familyOf([], more);
    const seen = new Set<string>();
    const mismatches: number[] = [];
    for (let round = 0; round < 1500; round++) {
      const key = `${random.below(6)}`;
      const type = random.pick([
        'add',
        'wait',
        'break',
        'finish',
        'remove',
        'retry',
        'time',
        'time',
      ]);
      if (type === 'retry') host.queries.retry?.(memberAddress('me', key), () => {});
      else if (type !== 'time') host.receive(type === 'remove' ? remove(key) : call(key, { type }));
      else
        for (const _ of Array(8))
          Object.assign(host, { now: host.now + 300_000 })
            .turn()
            .settle();
      if (round % 200 === 0) host = familyOf(host.settle().records, more);
      const listed: Record<string, number> = { failed: 0 };
      const filter = { state: undefined, status: undefined, limit: Infinity, after: undefined };
      host.queries.list((members) => {
        for (const { status, state } of members) {
          const name = status === 'failed' ? status : String(state);
          listed[name] = (listed[name] ?? 0) + 1;
          seen.add(name);
        }
      }, filter);
      const { failed, states } = host.settle().queries.count?.() ?? NO_MEMBERS;
      const { '': _root, ...counted } = states;
      if (!isDeepStrictEqual({ failed, ...counted }, listed)) mismatches.push(round);
    }
    t.same(mismatches, []);
    t.ok(seen.has('finished') && seen.has('failed') === persist, [...seen].join());
  }
});
