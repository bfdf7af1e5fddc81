// biome-ignore-all lint/suspicious/noExplicitAny: the machines are assembled at run time.
/** The ideal queues between persistent actors: in seeds, in a deploy, and under manual faults. */
import { defineSystem, member, peer, sender } from '../../../src/services/system/index.js';
import { searchOf } from '../../../src/tools/cli/sim-system.js';
import { PreparedRun } from '../../../src/tools/sim/prepared-run.js';
import type { Simulation } from '../../../src/tools/sim/simulation.js';
import { storyOf } from '../../../src/tools/sim/story/story.js';
import { FACTS } from '../../../src/tools/system-sim/coverage.js';
import { deployScenario } from '../../../src/tools/system-sim/deploy-scenario.js';
import { calmScenario, searchScenario } from '../../../src/tools/system-sim/scenario.js';
import { firstOrRest, scaledTest, test } from '../../repeats.js';
import { actorOf, count, explained, NONE, search, x } from './runs.js';

const PERSIST = { persist: true };
const LAST = 4;
const ALL = '1,2,3,4';
const RUN = { recorder: undefined, isOpen: false };

const append = x.assign({ got: ({ context, event }: any) => [...context.got, event.n] });

/**
 * `source` sends the numbers from 1 to `LAST` to the member `relay#A`, whose state never changes.
 * The member forwards each one to `sink`. `source` sends every other number with a delay.
 */
function pipeline(sink: object = { on: { n: { actions: append } } }) {
  const next = ({ context }: any) => ({ type: 'n', n: context.n });
  const send = x.enqueueActions(({ context, enqueue }: any) => {
    enqueue.sendTo(member('relay', 'A'), next, context.n % 2 === 0 ? { delay: 1 } : {});
  });
  const sending = {
    entry: [count('n'), send],
    after: { 3: { guard: ({ context }: any) => context.n < LAST, target: 'on', reenter: true } },
  };
  const forward = x.sendTo(peer('sink'), ({ event }: any) => ({ type: 'n', n: event.n }));
  return {
    lossy: false,
    actors: {
      source: actorOf({ context: { n: 0 }, initial: 'on', states: { on: sending } }, PERSIST),
      sink: actorOf({ context: { got: [] }, ...sink }, PERSIST),
    },
    families: { relay: actorOf({ on: { n: { actions: forward } } }, PERSIST) },
    invariant: ({ sink }: any) => ALL.startsWith(`${sink.context.got}`) || 'wrong numbers',
    eventually: ({ sink }: any) => `${sink.context.got}` === ALL,
  };
}

/** Returns the violations, the warnings and the stories of the first seeds of a deploy. */
function deployed(from: any, to: any, seeds: number) {
  const scenario = deployScenario(defineSystem(to), defineSystem(from));
  const failing = new Map<number, string>();
  const warnings = new Set<string>();
  for (let seed = 1; seed <= seeds; seed++) {
    const prepared = new PreparedRun({ scenario, seed, ...RUN });
    const violation = prepared.runToViolation();
    if (violation !== undefined) failing.set(seed, violation.detail);
    for (const name of Object.keys(prepared.run.counters?.() ?? {})) {
      if (name.startsWith(FACTS.deployWarning)) warnings.add(name);
    }
  }
  const storyAt = (seed: number): string => {
    return `${storyOf({ scenario, seed }, scenario.storyStyle)?.lines.join(' ')}`.replace(
      /[ |]+/g,
      ' ',
    );
  };
  return { failing, warnings: [...warnings], storyAt };
}

test('reliable links: no seed loses, repeats or reorders a message, unless an end is lossy', async (t) => {
  let steps = 0;
  const counted = pipeline({ on: { n: { actions: [append, () => steps++] } } });
  t.same(search({ ...counted, faults: {} }, { seeds: 80 }).failures, []);
  t.ok(steps > 80 * LAST, 'a step that a crash keeps from the disk is repeated');
  const bystander = { ...counted.actors, other: actorOf({ after: { 1: { target: '.' } } }) };
  t.same(search({ ...counted, actors: bystander, faults: {} }, { seeds: 30 }).failures, []);
  for (const lossy of [true, ['relay'], ['sink']]) {
    t.not(search({ ...counted, lossy, faults: {} }, { seeds: 10 }).failures.length, 0);
  }
});

scaledTest(
  'reliable links: a fault by hand after any event only delays the messages',
  async (t) => {
    const scenario = calmScenario(defineSystem(pipeline() as any));
    const outages: Record<string, (sim: Simulation, name: string) => () => void> = {
      kill(sim, name) {
        sim.kill(name);
        return () => sim.restart(name);
      },
      'pause and kill'(sim, name) {
        sim.pause(name);
        return () => sim.restart(name);
      },
      cut(sim, name) {
        sim.network.disconnect(name);
        return () => sim.network.heal();
      },
      'drop and delay'(sim) {
        sim.dropMessage(sim.messageCount - 1);
        sim.delayMessage(sim.messageCount - 1, 20_000);
        return () => {};
      },
    };
    for (const [fault, begin] of firstOrRest(Object.entries(outages))) {
      for (const name of ['source', 'relay', 'sink']) {
        const results = new Set<string>();
        for (let events = 2; events < 50; events += 1) {
          const { sim } = new PreparedRun({ scenario, seed: events, ...RUN, isOpen: true });
          sim.runFor(1000);
          for (let at = 0; at < events; at++) sim.kernel.step();
          const end = begin(sim, name);
          sim.runFor(50_000);
          end();
          sim.runFor(100_000);
          results.add(
            `${sim.state<any>('sink').context.got}${sim.violations.map((it) => it.detail)}`,
          );
        }
        t.same([...results], [ALL], `${fault} ${name}`);
      }
    }
  },
);

test('reliable links: a message waits for a restart, and an overdue timer comes first', async (t) => {
  const asking = { entry: x.sendTo(peer('b'), { type: 'ask' }), on: { answer: 'answered' } };
  const states = { asking: { ...asking, after: { 100: 'late' } }, answered: {}, late: {} };
  const config = {
    lossy: false,
    actors: {
      a: actorOf(
        { initial: 'idle', states: { idle: { after: { 5: 'asking' } }, ...states } },
        PERSIST,
      ),
      b: actorOf({ on: { ask: { actions: x.sendTo(sender, { type: 'answer' }) } } }, PERSIST),
    },
    invariant: ({ a }: any) => !a.matches('late'),
  };
  t.same(search(config, { seeds: 20 }).failures, []);
  const [found] = explained({ ...config, faults: { delay: false, crash: ['a'] } });
  t.match(found?.text, /a (is down, so answer from b waits|crashes).*restarts.*asking → late/);
  t.notMatch(found?.text, /misses|lost|could send/);
});

test('reliable links: a sender that crashes permanently may never send its stored messages', async (t) => {
  const both = ['b', 'c'].map((name) => x.sendTo(peer(name), { type: 'go' }));
  const receiver = actorOf(
    { initial: 'idle', states: { idle: { on: { go: 'gone' } }, gone: {} } },
    PERSIST,
  );
  const states = { idle: { after: { 5: 'sent' } }, sent: { entry: both } };
  const config = {
    lossy: false,
    actors: { a: actorOf({ initial: 'idle', states }, PERSIST), b: receiver, c: receiver },
    eventually: ({ b, c }: any) => b.value === c.value,
  };
  t.same(search({ ...config, faults: {} }, { seeds: 50 }).failures, []);
  const [found] = explained({ ...config, faults: { ...NONE, permanentCrash: ['a'] } });
  t.match(found?.text, /about to crash permanently.*b ends as gone.*c ends as idle/);
});

test('reliable links: a message to a full family is a dead letter in the story', async (t) => {
  const entry = ['A', 'B'].map((key) => x.sendTo(member('f', key), { type: 'go' }));
  const [found] = explained({
    lossy: false,
    actors: { a: actorOf({ entry }, PERSIST) },
    families: { f: actorOf({}, { ...PERSIST, membersMax: 1 }) },
    eventually: (_: unknown, { families }: any) => families.f.size === 2,
  });
  t.match(found?.text, /keeps go from a to f#\w as a dead letter, because the family is full/);
  t.notMatch(found?.text, /dropped/);
});

test('reliable links: the stored messages outlast a deploy, also one that adds lossy', async (t) => {
  t.equal(deployed(pipeline(), pipeline(), 40).failing.size, 0);
  const lossy = { ...pipeline(), lossy: true, faults: NONE };
  t.equal(deployed({ ...pipeline(), faults: NONE }, lossy, 40).failing.size, 0);
});

test('reliable links: the messages to a failed actor wait for the deploy of its fix', async (t) => {
  const sinkWith = (action: () => void) => ({
    on: { n: { actions: append } },
    after: { 6: { actions: action } },
  });
  const broken = sinkWith(() => {
    throw new Error('a bug');
  });
  t.same([...deployed(pipeline(broken), pipeline(sinkWith(() => {})), 40).failing], []);
});

test('reliable links: a type that the new machine no longer handles is a dead letter', async (t) => {
  const renamed = { ...pipeline({ on: { number: {} } }), invariant: () => true };
  const { failing, warnings, storyAt } = deployed(pipeline(), renamed, 30);
  t.match(warnings, [/dead letter, because the new machine of 'sink' does not handle 'n'/]);
  const stories = [...failing.keys()].map(storyAt).join();
  t.match(stories, /sink keeps n\(n \d\) from relay#A to sink as a dead letter/);
});

test('reliable links: faults that expect a lossy link are refused without one', async (t) => {
  const scenarioWith = (more: object) => () =>
    searchScenario(defineSystem({ ...(pipeline() as any), ...more }));
  for (const faults of [{ loss: true }, { duplicate: false }, { ...NONE, reorder: ['sink'] }]) {
    t.throws(scenarioWith({ faults }), { code: 'USAGE', message: /add 'lossy: true'.*remove/ });
    t.doesNotThrow(scenarioWith({ faults, lossy: ['source'] }));
  }
  for (const faults of [NONE, { crash: false }]) t.doesNotThrow(scenarioWith({ faults }));
});

test('reliable links: the summary names them, and lists only the faults that can strike', async (t) => {
  const summaryWith = (more: object) => searchOf(defineSystem({ ...(pipeline() as any), ...more }));
  t.has(summaryWith({}), {
    allowed: [{ kind: 'delay' }, { kind: 'crash' }],
    turnedOff: [],
    reliable: ['source', 'sink', 'relay'],
  });
  t.match(
    summaryWith({}).assumption.join(' '),
    /source, sink and the members of relay arrive exactly once/,
  );
  t.match(
    summaryWith({ lossy: ['relay'] }).assumption.join(' '),
    /between source and sink arr.*lossy: true/,
  );
  t.equal(summaryWith({ lossy: ['relay'] }).allowed.length, 5);
  t.same(summaryWith({ lossy: true }).assumption, []);
});
