// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** The timing and limits of `requests`, the stories of failures, and the command's output. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Test } from 'tap';
import { defineSystem, keyOf, peer, sender } from '../../../src/services/system/index.js';
import { type Choice, formatKeep } from '../../../src/tools/sim/choices.js';
import { type Simulation, simulate } from '../../../src/tools/sim-api/index.js';
import { searchScenario } from '../../../src/tools/system-sim/scenario.js';
import { ROOT } from '../../docs/documents.js';
import { examplesOf } from '../../docs/examples.js';
import { firstOrRest, repeatTest, scaledTest, test } from '../../repeats.js';
import { conclaveHere } from '../cli/in-process.js';
import { projectWith } from '../cli/user-project.js';
import { MISTAKES } from './mistakes.js';
import { actorOf, count, explained, NONE, search, x } from './runs.js';

const read = (name: string): string => readFileSync(join(ROOT, name), 'utf8');
const GUIDE = read('docs/guides/actor-applications.md');
const SHOP = `${examplesOf(GUIDE).files.get('shop.js')}`;
const CHECKOUT_MISTAKES = Object.entries(MISTAKES['examples/checkout.ts'] ?? {});

function fileWith(t: Test, source: string): string {
  return join(projectWith(t, { 'a.ts': source }), 'a.ts');
}

test('requests: none goes to an actor that is down', async (t) => {
  const a = actorOf({ on: { ping: { actions: () => {} } } });
  const system = defineSystem({ actors: { a }, requests: { a: ['ping'] } });
  const types = new Set<string>();
  for (let seed = 1; seed <= 40; seed++) {
    const { trace } = simulate({ scenario: searchScenario(system), seed, isTraced: true });
    for (const { type } of trace?.events ?? []) types.add(type);
  }
  t.ok(types.has('exit') && types.has('deliver'));
  t.notOk(types.has('drop'));
});

test("requests: 'times' limits each key, and other requests have no limit", async (t) => {
  const on = { once: { actions: count('once') }, often: { actions: count('often') } };
  const members = ({ families }: any): any[] => [...families.a.values()].map((it) => it.context);
  const config = {
    families: { a: actorOf({ context: { once: 0, often: 0 }, on }) },
    requests: { a: { keys: ['A', 'B'], events: [{ send: 'once', times: 2 }, 'often'] } },
    invariant: (_: any, tools: any) => members(tools).every(({ once }) => once <= 2),
    sometimes: {
      all: (_: any, tools: any) =>
        members(tools).filter(({ once, often }) => once === 2 && often > 10).length === 2,
    },
  };
  t.match(search(config, { seeds: 30 }), { failures: [], unmet: [], unsent: [], isIdle: false });
});

test('requests: they come milliseconds apart, at a deadline, and after the longest timer', async (t) => {
  const YEAR = 365 * 86_400_000;
  const mark = (name: string, isTrue: (context: any) => boolean) => ({
    actions: x.assign(({ context }: any) => ({
      [name]: context[name] || isTrue(context),
      at: performance.now(),
    })),
  });
  const heart = {
    initial: 'on',
    states: { on: { after: { 500: { target: 'on', reenter: true } } } },
  };
  const configOf = (ms: number, others = {}) => ({
    actors: {
      ...others,
      a: actorOf({
        context: { at: -99 },
        initial: 'early',
        states: {
          early: {
            after: { [ms]: 'late' },
            on: {
              quick: mark('quick', ({ at }) => performance.now() - at < 3),
              race: mark('race', () => ms - performance.now() < 10),
            },
          },
          late: { on: { quick: mark('late', () => true) } },
        },
      }),
    },
    requests: { a: ['quick', 'race'] },
    sometimes: Object.fromEntries(
      ['quick', 'race', 'late'].map((it) => [it, ({ a }: any) => a.context[it] === true]),
    ),
  });
  t.match(search(configOf(YEAR), { seeds: 60 }), { failures: [], unmet: [] });
  const { unmet } = search(configOf(600_000, { heart: actorOf(heart) }), { first: 100 });
  t.notMatch(unmet.join(), /'late'/, 'heartbeats do not use up every hundredth seed');
});

test('requests: a deadline by Date.now() passes without any timer', async (t) => {
  const on = {
    issue: { actions: x.assign({ at: () => Date.now() }) },
    use: { actions: x.assign({ age: ({ context }: any) => Date.now() - context.at }) },
  };
  const config = {
    actors: { a: actorOf({ context: { at: Infinity, age: 0 }, on }) },
    requests: { a: ['issue', 'use'] },
    invariant: ({ a }: any) => a.context.age < 30 * 86_400_000 || 'expired',
  };
  t.same(search(config, { seeds: 30 }).failures, ['invariant: expired']);
});

test('requests: the seeds get through a long dialog that any step can cancel', async (t) => {
  const steps = Array.from({ length: 15 }, (_, at) => `s${at}`);
  const states = steps.map((it, at) => [it, { on: { [it]: `s${at + 1}`, cancel: 'end' } }]);
  const all = { ...Object.fromEntries(states), s15: {}, end: { type: 'final' } };
  const actors = { a: actorOf({ initial: 's0', states: all }) };
  const requests = { a: [...steps, 'cancel'] };
  t.same(search({ actors, requests }, { seeds: 150 }).unreached, []);
});

test('requests: one whose step throws fails the search', async (t) => {
  const actors = {
    a: actorOf({ on: { add: { actions: ({ event }: any) => event.name.trim() } } }),
  };
  const [found] = explained({ actors, requests: { a: [{ type: 'add', name: '' }, 'add'] } });
  t.match(found?.text, /a gets add from application#1: throws.*Violation of "no exception"/);
});

test('requests: a story has only the requests that matter, and their replies', async (t) => {
  const reply = x.sendTo(sender, ({ self }: any) => ({ type: 'receipt', id: keyOf(self) }));
  const pay = { actions: [reply, x.sendTo(peer('bank'), { type: 'take' }), count('paid')] };
  const order = { context: { paid: 0, views: 0 }, on: { pay, view: { actions: count('views') } } };
  const bank = { context: { taken: 0 }, on: { take: { actions: count('taken') } } };
  const config = {
    actors: { bank: actorOf(bank) },
    families: { order: actorOf(order) },
    requests: { order: { keys: ['A', 'B'], events: ['view', 'pay'] } },
    faults: { ...NONE, duplicate: true },
    invariant: ({ bank }: any, { families }: any) =>
      bank.context.taken <= [...families.order.values()].reduce((n, it) => n + it.context.paid, 0),
  };
  const found = explained(config, 4);
  t.equal(found.length, 4);
  for (const { shrunk, text } of found) {
    t.match(shrunk?.to, { faults: 1, operations: 1 });
    t.match(text, /gets pay from (application(#1)?): .* receipt\(id \w\) to \1/);
    t.match(text, /^.* ms app\w* bank .* \d+ \+-+>\*/, 'the application has a column');
  }
  t.same(search({ ...config, invariant: undefined }, { seeds: 5 }).untaken, [], 'a reply is taken');
});

test('requests: removing one leaves the faults of the others in place', async (t) => {
  const on = { add: { actions: count('n') }, never: { guard: () => false } };
  const actors = { a: actorOf({ context: { n: 0 }, on }, { persist: true }) };
  const scenario = searchScenario(defineSystem({ actors, requests: { a: ['add', 'never'] } }));
  const choicesOf = (seed: number, keep?: string): Choice[] => {
    const choices: Choice[] = [];
    const watch = ({ kernel }: Simulation): void => {
      kernel.choices.watcher = (choice) => choices.push(choice);
    };
    simulate({ scenario, seed, keep, watch });
    return choices;
  };
  let compared = 0;
  for (let seed = 1; seed <= 60; seed++) {
    const choices = choicesOf(seed);
    const fault = choices.find(({ kind }) => kind === 'group');
    if (!fault?.source.includes('request')) continue;
    const keep = formatKeep([{ ...fault, source: 'request.1' }, fault]);
    t.equal(formatKeep(choicesOf(seed, keep)), keep);
    compared++;
  }
  t.ok(compared >= 10);
});

repeatTest(
  'requests: a crash after a reply is not reported as the loss of that reply',
  async (t) => {
    const on = { add: { actions: [count('n'), x.sendTo(sender, { type: 'added' })] } };
    const found = explained(
      {
        actors: { a: actorOf({ context: { n: 0 }, on }) },
        requests: { a: ['add'] },
        faults: { ...NONE, crash: true },
        invariant: ({ a }: any, { memory }: any) => {
          memory.highest = Math.max(memory.highest ?? 0, a.context.n);
          return a.context.n > 0 || memory.highest < 2;
        },
      },
      2,
    );
    t.equal(found.length, 2);
    for (const { text } of found) t.notMatch(text, /could send added to application#1/);
  },
);

for (const [name, { edit, step }] of firstOrRest(CHECKOUT_MISTAKES)) {
  scaledTest(`checkout: a short story has the faulty step, and replays, if ${name}`, async (t) => {
    const file = fileWith(t, read('examples/checkout.ts').replace(...edit));
    const found = await conclaveHere(['sim', file, '--no-exhaustive']);
    t.match(found, { code: 1, stdout: /^Shrunk from .* to \d faults? and \d requests? /m });
    t.ok(Number(/\(\d+ of (\d+) steps\)/.exec(found.stdout)?.[1]) <= 25);
    const [, story, words = ''] = /^( *ms .*)^Replay: .*? (--seed .*?)$/ms.exec(found.stdout) ?? [];
    t.match(story?.replace(/[\s|]+/g, ' '), step);
    t.match(await conclaveHere(['sim', file, ...words.split(' ')]), { code: 1, stdout: story });
  });
}

test("sim: the guide's shop passes, and names its requests", async (t) => {
  const passed = await conclaveHere(['sim', fileWith(t, SHOP), '--seeds', '1..50']);
  t.match(passed, { code: 0, stdout: /^Requests: order \(add, pay\)\n.*never reached: none/ms });
  t.match(passed.stdout, /^Faults: delay, crash$.*^Assumed: .* stock and .*^Add 'lossy: true'/ms);
});

test("sim: a large order breaks the guide's invariant, and nothing else does", async (t) => {
  const { files } = examplesOf(GUIDE);
  const checked = SHOP.replace(/\}\);\n$/, `${files.get('shop-invariant.js')}});`);
  const story = `${/```text story=shop.js\n(.*?)```/s.exec(GUIDE)?.[1]}`;
  t.match(await conclaveHere(['sim', fileWith(t, checked)]), {
    code: 1,
    stdout: story,
  });
  const fixed = checked.replace("{ type: 'add', name: 'tea' }", '{ send: $&, times: 5 }');
  t.match(await conclaveHere(['sim', fileWith(t, fixed), '--seeds', '1..100']), { code: 0 });
});

test('sim: a module without requests gets a draft', async (t) => {
  const file = fileWith(t, SHOP.replace(/^ {2}requests: .*?^ {2}\},\n/ms, ''));
  const { stdout } = await conclaveHere(['sim', file, '--seed', '1']);
  t.match(stdout, /Nothing was tested.*Remove the events.*add the fields/s);
  t.match(stdout, "stock: ['take'],\n    order: { keys: ['A', 'B'], events: ['add', 'pay'] },");
});

repeatTest(
  "sim: if 'eventually' waits for a request, the output says why that fails",
  async (t) => {
    const source = SHOP.replace(
      '  requests:',
      'eventually: (_, it) => it.families.order.size > 0, $&',
    );
    const { stdout } = await conclaveHere(['sim', fileWith(t, source), '--no-exhaustive']);
    t.match(stdout, /^Violation of "eventually".*^Requests stop when the faults stop/ms);
  },
);
