// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import * as xstate from 'xstate';
import { peer } from '../../../src/services/system/index.js';
import { decodeRecord } from '../../../src/services/system/storage/records.js';
import { TestHost } from './test-host.js';

const x: any = xstate;
const promise = x.fromPromise(async () => {});
const RESTORED = 'conclave.restored';
const go = { type: 'go' };
const specOf = (config: object, keepDeadlines = true) => {
  const spec = { machine: x.createMachine(config), persist: true };
  return keepDeadlines ? spec : { ...spec, keepDeadlines };
};

test('restarts: the event, overdue timers, invokes and messages come in that order', async (t) => {
  const log: string[] = [];
  const note = (text: string) => ({ actions: () => log.push(text) });
  const spec = specOf({
    entry: x.sendTo(peer('other'), go, { delay: 15 }),
    invoke: { src: promise, input: 'pending' },
    after: { 20: note('20'), 10: note('10'), 500: note('not overdue') },
    on: { [RESTORED]: note('restored'), go: note('message') },
    initial: 'open',
    states: {
      open: { invoke: { src: promise, input: 'left' }, after: { 30: 'closed' } },
      closed: {},
    },
  });
  const first = new TestHost(spec).sync();
  t.same(log, [], 'a first start has no such event');
  const invoke = (_: unknown, { input }: any) => {
    log.push(input);
    return { isPromise: true, send() {}, stop() {} };
  };
  const host = new TestHost(spec, first.records, { startMs: 100, invoke });
  t.same(host.settle().turn(go).sent, [go]);
  t.same(log, ['restored', '10', '20', 'pending', 'message']);
  t.same([...host.timers.values()], [400_000]);
  const published = host.published.map((it: any) => decodeRecord(it, spec.machine).snapshot.value);
  t.same(published, ['closed'], 'the state before the recovery is never visible');

  log.length = 0;
  new TestHost(spec, first.records, { startMs: 100 }).turn(go);
  t.same(log, ['restored', '10', '20', 'message'], 'a message that is already waiting comes last');
});

test('restarts: no wildcard receives the event, or keeps it from its handler', async (t) => {
  const log: string[] = [];
  const note = (text: string) => ({
    actions: ({ event }: any) => log.push(`${text} ${event.type}`),
  });
  const wildcards = { '*': note('*'), 'conclave.*': note('conclave.*') };
  const inside = { initial: 'a', states: { a: { on: wildcards } } };
  const cases = [
    [{ on: wildcards }, []],
    [{ on: { ...wildcards, [RESTORED]: { guard: () => false } } }, []],
    [{ ...inside, on: { [RESTORED]: note('parent') } }, [`parent ${RESTORED}`]],
    [
      {
        type: 'parallel',
        states: { a: inside, b: { on: { [RESTORED]: { actions: x.raise(go) } } } },
      },
      ['* go'],
    ],
  ] as const;
  for (const [config, expected] of cases) {
    const spec = specOf(config, false);
    const host = new TestHost(spec, new TestHost(spec).records).settle();
    t.same(log.splice(0), expected);
    host.turn(go);
    t.same(log.splice(0), ['* go'], 'the wildcards work afterwards');
  }
});

test('restarts: a timer keeps its due time, unless keepDeadlines is false', async (t) => {
  const config = { after: { 1000: {} } };
  const histories = [
    // Each start has the option, the clock, and the time that the timer then has left.
    [
      [true, 0, 1000],
      [true, 400, 600],
      [true, 900, 100],
    ],
    [
      [true, 5000, 1000],
      [true, 0, 1000],
      [true, 300, 700],
    ],
    [
      [false, 0, 1000],
      [true, 400, 1000],
      [true, 900, 500],
    ],
    [
      [true, 0, 1000],
      [false, 400, 1000],
      [true, 900, 1000],
    ],
  ] as const;
  for (const history of histories) {
    let records: Uint8Array[] = [];
    for (const [keepDeadlines, startMs, leftMs] of history) {
      const host = new TestHost(specOf(config, keepDeadlines), records, { startMs }).settle();
      t.same([...host.timers.values()], [leftMs * 1000]);
      records = host.records;
    }
  }
});

test('restarts: a timer keeps its due time until its step succeeds', async (t) => {
  const billing = (actions: unknown) => specOf({ after: { 1000: { actions } } });
  const broken = billing(() => JSON.parse('{'));
  let { records } = new TestHost(broken);
  for (const startMs of [2000, 2001]) {
    const host = new TestHost(broken, records, { startMs });
    t.throws(() => host.settle(), SyntaxError);
    records = host.records;
  }
  const fixed = new TestHost(billing(x.emit(go)), records, { startMs: 2002 }).settle();
  t.same([fixed.emitted, fixed.timers.size], [[go], 0]);
});

test('restarts: a closing actor keeps its timers and invokes for the next start', async (t) => {
  let isClosing = false;
  const spec = specOf(
    {
      initial: 'first',
      after: { 1: '.late' },
      states: {
        first: { invoke: { src: promise, input: 1, onDone: 'second' } },
        second: { invoke: { src: promise, input: 2 } },
        late: {},
      },
    },
    false,
  );
  const host = new TestHost(spec, [], { isClosing: () => isClosing }).sync();
  host.invokes[0]?.settle({ output: 'has arrived' });
  isClosing = true;
  host.now = 5000;
  t.same([host.settle().snapshot.value, host.invokes.length], ['second', 1]);
  const next = new TestHost(spec, host.records).sync();
  t.same([[...next.promises.keys()], next.timers.size], [[2], 1]);
});
