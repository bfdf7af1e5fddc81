/** The model behind the page of a user's system: transitions, checks, actions and families. */
import { test } from 'tap';
import { type AnyStateMachine, assign, createMachine, sendTo, setup } from 'xstate';
import { formatTrace, readTrace } from '../../../src/runtime/trace/trace-file.js';
import { defineSystem } from '../../../src/services/system/define.js';
import { member, peer, sender } from '../../../src/services/system/messaging/peers.js';
import { recordRun } from '../../../src/tools/sim/story/recorded-run.js';
import { searchScenario } from '../../../src/tools/system-sim/scenario.js';
import { eventOf } from '../../../src/tools/viz/live/system-requests.js';
import { USER_SYSTEM } from '../../../src/tools/viz/model/describer.js';
import { LivePlayer } from '../../../src/tools/viz/model/live-player.js';
import { nextMessage } from '../../../src/tools/viz/model/message-choice.js';
import type { Playback } from '../../../src/tools/viz/model/playback.js';
import { Player } from '../../../src/tools/viz/model/player.js';
import { repeatableRun, rerun } from '../../../src/tools/viz/model/rerun.js';
import { loadSystem, SYSTEM } from '../../../src/tools/viz/model/scenarios.js';
import {
  ask,
  play,
  SECOND,
  type System,
  sceneOf,
  send,
  stateOf,
  takenBy,
} from './played-system.js';

// Own process: `loadSystem` cannot be undone.

const checksOf = ({ recording, position }: Playback) =>
  recording.checks.at(position)?.map(({ name, status }) => `${name} ${status}`);

const bank = setup({
  guards: {
    isStolen: ({ event }) => event['stolen'] === true,
    isExpired: ({ event }) => event['expired'] === true,
    hasQuota: () => true,
  },
}).createMachine({
  initial: 'opening',
  on: { reset: '.waiting' },
  states: {
    opening: {
      always: [
        { guard: 'isStolen', target: 'waiting' },
        { guard: 'hasQuota', target: 'waiting' },
      ],
    },
    waiting: {
      on: {
        card: [
          { guard: 'isStolen', target: 'refused' },
          { guard: 'isExpired', target: 'refused' },
          'checking',
        ],
        note: [{ guard: 'isStolen' }, { guard: 'isExpired' }],
      },
    },
    checking: { always: [{ guard: 'hasQuota', target: 'granted' }, 'refused'] },
    granted: {},
    refused: {},
  },
});
const alone = (machine: AnyStateMachine): System => defineSystem({ actors: { bank: { machine } } });

test('the chart shows the transitions that were taken', async (t) => {
  const player = play(alone(bank));
  t.equal(takenBy(player, 'bank').text, 'bank: opening → waiting (always [hasQuota])');
  send(player, 'bank', 'note', '{"expired": true}');
  t.same(takenBy(player, 'bank'), { arrows: [], text: 'bank handles note [isExpired]' });
  send(player, 'bank', 'card', '{"expired": true}');
  t.same(takenBy(player, 'bank').arrows, ['card [isExpired]']);
  send(player, 'bank', 'reset');
  t.same(takenBy(player, 'bank'), { arrows: ['reset'], text: 'bank: refused → waiting (reset)' });
  send(player, 'bank', 'card');
  t.equal(
    takenBy(player, 'bank').text,
    'bank: waiting → checking → granted (card, then always [hasQuota])',
  );
});

test('the chart omits a transition that another region has preempted', async (t) => {
  const left = { on: { stop: '#m.stopped' } };
  const right = { initial: 'a', states: { a: { on: { stop: 'b' } }, b: {} } };
  const states = { running: { type: 'parallel', states: { left, right } }, stopped: {} } as const;
  const player = play(alone(createMachine({ id: 'm', initial: 'running', states })));
  send(player, 'bank', 'stop');
  t.equal(takenBy(player, 'bank').text, 'bank: left → stopped (stop)');
});

test('of two regions with one target, the chart shows only the first', async (t) => {
  const region = (name: string) => ({
    initial: name,
    states: { [name]: { on: { stop: '#m.stopped' } } },
  });
  const running = { type: 'parallel', states: { left: region('a'), right: region('b') } } as const;
  const player = play(
    alone(createMachine({ id: 'm', initial: 'running', states: { running, stopped: {} } })),
  );
  send(player, 'bank', 'stop');
  t.equal(takenBy(player, 'bank').text, 'bank: a → stopped (stop)');
});

test('a recording names the guard, and an old one names none', async (t) => {
  const client = createMachine({ entry: sendTo(peer('bank'), { type: 'card', expired: true }) });
  const system = defineSystem({
    actors: { client: { machine: client }, bank: { machine: bank } },
    invariant: (actors) => !actors.bank.matches('refused'),
  });
  const recorded = recordRun({ scenario: searchScenario(system), seed: 904 });
  const lines = [...formatTrace(recorded.header, recorded.events)].map((it) => it.trim());
  const open = (text: readonly string[]) => {
    const { header, events } = readTrace(text);
    const player = new LivePlayer({ title: '', header, now: () => 0 });
    player.addEvents(events, 0);
    player.toEnd();
    return takenBy(player, 'bank');
  };
  t.equal(open(lines).text, 'bank: waiting → refused (card [isExpired])');
  const old = lines.map((it) => {
    const { taken: _, ...line } = JSON.parse(it);
    return JSON.stringify({ ...line, ...(line.version && { version: 2 }) });
  });
  t.same(open(old), { arrows: [], text: 'bank: waiting → refused (card)' });
});

function askerSystem(delayMs?: number): System {
  const asker = createMachine({
    initial: 'waiting',
    states: {
      waiting: {
        entry: sendTo(peer('helper'), { type: 'ask' }),
        on: { answer: 'answered' },
        after: delayMs === undefined ? {} : { [delayMs]: 'gaveUp' },
      },
      answered: {},
      gaveUp: {},
    },
  });
  const count = assign(({ context }) => ({ asked: context['asked'] + 1 }));
  const helper: AnyStateMachine = createMachine({
    context: { asked: 0 },
    on: { ask: { actions: [count as never, sendTo(sender, { type: 'answer' })] } },
  });
  return defineSystem({
    actors: { asker: { machine: asker }, helper: { machine: helper } },
    invariant: (actors) => actors.helper.context.asked < 4,
    eventually: (actors) => actors.asker.matches('answered') || 'nobody has replied',
    sometimes: { asked: (actors) => actors.helper.context.asked > 0 },
  });
}

test("each delivery has one arrow, which ends at its time, whatever the search's faults", async (t) => {
  const system = askerSystem(500);
  loadSystem('app.ts', system);
  const seen = { duplicates: 0, overdue: 0 };
  const check = (player: Playback, name: string) => {
    const { flights, events } = player.recording;
    const deliveries = events.flatMap((it) => (it.type === 'deliver' ? [[it.message, it.at]] : []));
    const arrows = flights.all.filter(({ end }) => end === 'delivered');
    const ends = arrows.toSorted((a, b) => a.endPosition - b.endPosition);
    t.same(
      ends.map((it) => [it.message, it.arrivesAt]),
      deliveries,
      name,
    );
    seen.duplicates += arrows.length - new Set(arrows.map(({ message }) => message)).size;
  };
  for (let seed = 1; seed <= 20; seed++) {
    const player = new Player({ scenario: SYSTEM.search, seed: String(seed) });
    for (let ms = 0; ms < 2_000; ms += 20) {
      player.advance(20_000);
      const open = player.recording.flights.all.filter(({ end }) => end === undefined);
      const overdue = open.filter(({ arrivesAt = Infinity }) => arrivesAt < player.time);
      seen.overdue += overdue.length;
      const shown = player.flightsShown(100);
      const wrong = overdue.filter((it) => !shown.includes(it) || player.progressOf(it) >= 1);
      if (wrong.length > 0) t.fail(`seed ${seed}: a late message is not drawn in flight`);
    }
    check(player, `seed ${seed}`);
    const { header, events } = recordRun({ scenario: searchScenario(system), seed });
    const recorded = new LivePlayer({ title: '', header, now: () => 0 });
    recorded.addEvents(events, 0);
    check(recorded, `the recording of seed ${seed}`);
  }
  t.ok(seen.duplicates > 0 && seen.overdue > 0, 'the runs have such faults');
});

test('long names with a common start get different short names', async (t) => {
  const short = (names: string[]) => names.map((it) => USER_SYSTEM.nameOf(it, names));
  const regions = ['europe-west', 'america-west', 'america-east'];
  t.same(short(regions.map((it) => `regional-warehouse-${it}`)), [
    '…europe-west',
    '…america-west',
    '…america-east',
  ]);
  t.same(short(['paymentGatewayOneClient', 'paymentGatewayTwoClient']), [
    '…OneClient',
    '…TwoClient',
  ]);
  t.same(short(['participant-10', 'participant-11']), ['particip…t-10', 'particip…t-11']);
});

test('each check has a state, and a run without a way to “eventually” is stuck', async (t) => {
  const player = play(askerSystem());
  t.same(checksOf(player), ['invariant holds', 'eventually pending', 'sometimes asked pending']);
  const start = player.position;
  player.advance(SECOND);
  t.same(checksOf(player), ['invariant holds', 'eventually holds', 'sometimes asked holds']);
  player.seekPosition(start);
  player.act({ type: 'dropMessage', message: 0 });
  player.advance(SECOND);
  t.same(player.recording.checks.last?.[1], {
    name: 'eventually',
    status: 'stuck',
    problem: 'nobody has replied',
  });
  send(player, 'asker', 'answer');
  t.equal(checksOf(player)?.[1], 'eventually holds');
  for (let count = 0; count < 4; count++) send(player, 'helper', 'ask');
  t.equal(checksOf(player)?.[0], 'invariant violated');
});

test('a run is not stuck while an actor is paused', async (t) => {
  const player = play(askerSystem());
  player.act({ type: 'pause', actor: 'helper' });
  player.advance(SECOND);
  t.equal(checksOf(player)?.[1], 'eventually pending');
});

test("after an edit, a duplicate still repeats the same member's message", async (t) => {
  const toggle = createMachine({
    initial: 'even',
    states: { even: { on: { go: 'odd' } }, odd: { on: { go: 'even' } } },
  });
  const systemOf = (keys: string) => {
    const entry = [...keys].map((key) => sendTo(member('f', key), { type: 'go' }));
    const actors = { a: { machine: createMachine({ entry: entry as never }) } };
    return defineSystem({ actors, families: { f: { machine: toggle } } });
  };
  const player = play(systemOf('xy'));
  ask(player, { type: 'duplicate', message: 0 });
  const edited = play(systemOf('zxy'));
  t.equal(rerun(edited, repeatableRun(player)), 0);
  const valueIn = (key: string) =>
    edited.recording.members.at(`f#${key}`, edited.position, stateOf(edited, 'f'))?.value;
  t.same([...'xyz'].map(valueIn), ['even', 'odd', 'odd']);
});

test('“time out” fires the next timer, however long it is after an edit', async (t) => {
  const player = play(askerSystem(60_000));
  ask(player, { type: 'timeout', actor: 'asker' });
  t.equal(stateOf(player, 'asker').value, 'gaveUp');
  t.throws(() => ask(player, { type: 'timeout', actor: 'asker' }), /asker has no pending timer/);
  const edited = play(askerSystem(86_400_000));
  t.equal(rerun(edited, repeatableRun(player)), 0);
  t.equal(stateOf(edited, 'asker').value, 'gaveUp');
});

test('a duplicate and a sent event are repeated on edited code', async (t) => {
  const asked = (it: Player) => Object(stateOf(it, 'helper').snapshot).context.asked;
  const player = play(askerSystem());
  ask(player, { type: 'duplicate', message: nextMessage(player)?.message as number });
  t.equal(asked(player), 2);
  send(player, 'helper', 'ask');
  t.match(player.recording.flights.all.at(-1), { from: 'helper', to: 'application' });
  // The new actor's message changes the numbers of the others.
  const first = { machine: createMachine({ entry: sendTo(peer('asker'), { type: 'hello' }) }) };
  const { actors } = askerSystem();
  const edited = play(defineSystem({ actors: { first, ...actors } }));
  t.equal(rerun(edited, JSON.parse(JSON.stringify(repeatableRun(player)))), 0);
  t.equal(asked(edited), 3);
});

test('bad fields of an event get a message that says what to do', async (t) => {
  const refusals = {
    '{a': /not valid JSON.*as in/,
    '[1]': /must be a JSON object/,
    ['['.repeat(40)]: /nested deeper than 32/,
    [' '.repeat(9_000)]: /9000 characters/,
    '{"type": "xstate.stop"}': /internal to XState/,
    '{"type": "order.*"}': /wildcard.*"order\.name"/,
  };
  for (const [fields, message] of Object.entries(refusals)) {
    t.throws(() => eventOf({ event: 'go', fields }), message);
  }
});

test('a simulated family counts its members in each state, and knows each key', async (t) => {
  const entry = ['a', 'b', 'c'].map((key) => sendTo(member('card', key), { type: 'note' }));
  const actors = { shop: { machine: createMachine({ entry: entry as never }) } };
  const player = play(defineSystem({ actors, families: { card: { machine: bank } } }));
  player.advance(SECOND);
  const before = player.position;
  send(player, 'card', 'card', '{"expired": true}', 'b');
  const badges = () => sceneOf(player, 'card').instances.map((it) => `${it.path}: ${it.label}`);
  const valueOfB = () =>
    player.recording.members.at('card#b', player.position, stateOf(player, 'card'))?.value;
  t.same(player.recording.actors, ['shop', 'card']);
  t.same(badges(), [': 3 × card', 'waiting: 2 × card', 'refused: 1 × card']);
  t.equal(takenBy(player, 'card').text, 'card#b: waiting → refused (card [isExpired])');
  t.equal(valueOfB(), 'refused');
  player.seekPosition(before);
  t.equal(valueOfB(), 'waiting');
  player.act({ type: 'restart', actor: 'card' });
  player.advance(SECOND);
  t.same([badges(), valueOfB()], [[], undefined]);
});
