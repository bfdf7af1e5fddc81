// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
import { test } from 'tap';
import { defineSystem, peer, sender } from '../../../src/services/system/index.js';
import { stateKey } from '../../../src/tools/checker/model.js';
import { models } from '../../../src/tools/checker/public.js';
import { CallHistory } from '../../../src/tools/system-sim/call-history.js';
import { NONE, search, x } from './runs.js';

const put = (value: string) => ({ type: 'call', op: 'put', key: 'k', value });
const GET = { type: 'call', op: 'get', key: 'k' };
const returns = (fields = {}) => ({ type: 'return', ...fields });

function searchEvents(events: object[], linearizable: object = models.kv) {
  const machine = x.createMachine({ entry: events.map((event) => x.emit(event)) });
  return search({ actors: { a: { machine } }, linearizable });
}

test('linearizable: a violation lists only the calls that cannot be ordered', async (t) => {
  const events = [put('1'), returns(), GET, returns({ value: '1' }), put('2'), returns()];
  t.match(searchEvents(events), { failures: [], unmet: [] });
  t.match(searchEvents([...events, GET, returns({ value: '1' })]).failures, [
    /^linearizable: .* kv: a put "1" \([^;]*; a put "2" \([^;]*; a get -> "1" \([^;]*$/,
  ]);
});

test('linearizable: a call without a known result may take effect later', async (t) => {
  const reads = [GET, returns({ value: null }), GET, returns({ value: '1' })];
  t.same(searchEvents([put('1'), ...reads]).failures, []);
  t.same(searchEvents([put('1'), returns({ error: 'maybe' }), ...reads]).failures, []);
  t.equal(searchEvents([put('1'), returns({ error: 'full' }), ...reads]).failures.length, 1);
  t.match(searchEvents([put('1'), returns({ error: 'maybe' })]).unmet, [/checked nothing/]);
});

test('linearizable: a warning names an operation that never has a result', async (t) => {
  const events = [put('1'), returns(), GET, { type: 'retrun', value: 'garbage' }];
  t.match(searchEvents(events).warnings, [/checked no 'get' of 'a'/]);
  t.same(searchEvents([...events, returns({ value: '1' })]).warnings, []);
});

test('linearizable: a model can keep its state in a map', async (t) => {
  const keyOf = (value: string) =>
    stateKey({} as never, { cells: new Map([['k', new Set([value])]]) });
  t.not(keyOf('1'), keyOf('2'));
  t.equal(keyOf('1'), keyOf('1'));
});

test('linearizable: a malformed event or model is an error', async (t) => {
  const problems = [
    [[returns()], /a emits a malformed return when it starts: the actor has no open call/],
    [[{ ...GET, op: 'gte' }], /'gte' is not an operation/],
    [[GET, returns({ vaule: '1' })], /"vaule" is not one of its fields/],
  ] as const;
  for (const [events, problem] of problems) t.match(searchEvents([...events]).failures, [problem]);
  const actors = { a: { machine: x.createMachine({}) } };
  t.throws(() => defineSystem({ actors, linearizable: (models as any).vk }), /is not a model/);
});

test('linearizable: a client finishes its call after a crash at any point', async (t) => {
  const server = x.createMachine({ on: { put: { actions: x.sendTo(sender, { type: 'ok' }) } } });
  const client = x.createMachine({
    initial: 'idle',
    states: {
      idle: { after: { 10: { target: 'waiting', actions: x.emit(put('1')) } } },
      waiting: {
        entry: x.sendTo(peer('server'), { type: 'put' }),
        after: { 50: { target: 'waiting', reenter: true } },
        on: { ok: { target: 'idle', actions: x.emit(returns()) } },
      },
    },
  });
  const config = {
    actors: { server: { machine: server }, client: { machine: client, persist: true } },
    // A paused client can crash after its step is stored, and before its events leave.
    faults: { ...NONE, crash: ['client'], delay: ['client'] },
    linearizable: models.kv,
  };
  t.match(search(config, { first: 11, seeds: 20 }), { failures: [], unmet: [] });
});

test('linearizable: a check that runs out of steps has no verdict', async (t) => {
  const model = {
    name: 'never',
    init: () => 0,
    step: (n: number, { op }: any) => [op !== 'get', n],
  };
  const history = new CallHistory(model as any);
  for (let client = 0; client < 30; client++) history.add(`c${client}`, put(`${client}`));
  history.add('a', GET);
  for (let client = 0; client < 30; client++) history.add(`c${client}`, returns());
  history.add('a', returns());
  t.match(history.check(), { verdict: 'unknown', key: 'k' });
});
