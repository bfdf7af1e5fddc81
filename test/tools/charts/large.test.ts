/** Shared transitions and the size limit. */
import { test } from 'tap';
import { drawMachine } from '../../../src/tools/charts/index.js';
import { machineOf, SHAPES } from './large-machines.js';

function textsOf(svg: string): string[] {
  return [...svg.matchAll(/>([^<]*)<\/text>/g)].map((it) => it[1] as string);
}

test('charts: both views draw a transition that many states share once', async (t) => {
  for (const view of ['overview', 'full'] as const) {
    const texts = textsOf(await drawMachine(machineOf('wizard', SHAPES.wizard(75)), { view }));
    const count = (text: string): number => texts.filter((it) => it === text).length;
    t.same(
      ['CANCEL', 'CANCEL (from any other state)', 'NEXT', 'BACK'].map(count),
      [0, 1, 73, 72],
      view,
    );
  }
});

test('charts: a shared transition names exactly the states that have it', async (t) => {
  const sourcesOf = async (sharing: string, others: string): Promise<string> => {
    const states = Object.fromEntries([
      ...sharing.split(' ').map((key) => [key, { on: { STOP: 'end' } }]),
      ...others.split(' ').map((key) => [key, { on: { STOP: { guard: key, target: 'end' } } }]),
      ['end', {}],
    ]);
    const svg = await drawMachine(machineOf('m', { initial: 'end', states }), { view: 'full' });
    return /STOP \(from (.*)\)</.exec(svg)?.[1] ?? '';
  };
  t.equal(await sourcesOf('a b c d e', 'f'), 'any other state (except f)');
  t.equal(await sourcesOf('a b c d e', 'f g h'), 'a, b, c, d, e');
  t.equal(await sourcesOf('s8 s9 s10 s11 s13', 's12'), 's8 … s11, s13');
});

test('charts: a machine of 501 states is not drawn, but can be exported', async (t) => {
  const machine = machineOf('chain', SHAPES.chain(501));
  const refusal = { code: 'INPUT', message: /'chain'.* 501 states, and the limit is 500; split/ };
  for (const options of [{}, { view: 'expanded' }, { view: 'full' }, { format: 'html' }] as const) {
    await t.rejects(drawMachine(machine, options), refusal);
  }
  t.match(await drawMachine(machine, { format: 'dot' }), '"s499" -> "s500"');
});

test('charts: a short arrow from a parent names the parent', async (t) => {
  const keys = Array.from({ length: 21 }, (_, at) => `s${at}`);
  const menu = {
    initial: 's0',
    on: Object.fromEntries(keys.map((key) => [key.toUpperCase(), `.${key}`])),
    states: Object.fromEntries(keys.map((key) => [key, {}])),
  };
  const machine = machineOf('m', { initial: 'off', states: { off: {}, menu } });
  const texts = textsOf(await drawMachine(machine, { view: 'full' }));
  t.ok(texts.includes('S9 (from menu)'));
  t.notMatch(texts.join(), 'any state');
});
