import { test } from 'tap';
import { xml2js } from 'xml-js';
import {
  type AnyStateMachine,
  createActor,
  createMachine,
  fromCallback,
  SimulatedClock,
} from 'xstate';
import { createMachine as createOldMachine } from 'xstate-4';
import {
  chartModel,
  drawMachine,
  exportNotes,
  layoutOverview,
  overviewOf,
  overviewSvg,
  toConfig,
  toDot,
  toJson,
  toMermaid,
  toScxml,
} from '../../../src/tools/charts/index.js';
import { odd, order, player, SAMPLES } from './sample-machines.js';

/** Returns the state after each step. A number advances the clock. */
function statesAfter(machine: AnyStateMachine, steps: readonly (string | number)[]): unknown[] {
  const clock = new SimulatedClock();
  const provided = machine.provide({
    guards: {
      isPaid: () => true,
      isBlocked: () => false,
      isAllowed: () => false,
      isOver: (_: unknown, params: { sum: number } | undefined) => params?.sum === 100,
    },
    actors: {
      sendParcel: fromCallback(() => {
        throw new Error('lost');
      }),
    },
    delays: { grace: 90_000, backoff: 10 },
  });
  const actor = createActor(provided, { clock }).start();
  return steps.map((step) => {
    if (typeof step === 'number') clock.increment(step);
    else actor.send({ type: step });
    return actor.getSnapshot().value;
  });
}

test('export: a machine made from toConfig behaves like the original', async (t) => {
  const runs = [
    [order, [1999, 1]],
    [order, ['HOLD', 89_999, 1]],
    [order, ['SHIP', 10, 'RESET']],
    [player, ['RESTORE', 'UP', 'skip.next', 'UP', 'OFF', 'RESTORE', 'OFF', 'RESUME', 'END']],
    [player, ['LOUD', 'AGAIN']],
  ] as const;
  for (const [machine, steps] of runs) {
    const expected = statesAfter(machine, steps);
    t.ok(new Set(expected.map((it) => JSON.stringify(it))).size > 1 || steps[0] === 'LOUD');
    // Another name changes the ids in XState's own events.
    const copy = createMachine(toConfig(chartModel({ name: 'my.copy', machine })));
    t.same(statesAfter(copy, steps), expected, steps.join(' '));
  }
});

test('export: SCXML has delays, actors, history, several targets and composed guards', async (t) => {
  const text = toScxml(chartModel(order)) + toScxml(chartModel(player));
  for (const part of [
    'event="after.Waiting_for_payment_2000" delay="2000ms"/>',
    'delay="90000ms"',
    'delayexpr="delay_backoff"',
    '<invoke id="shipping_actor0" src="sendParcel"/>',
    '<transition event="error.invoke.shipping_actor0" target="retrying"/>',
    'cond="isPaid() &amp;&amp; !isBlocked()"',
    `cond="(In('on.run.track.two')) || isAllowed()"`,
    '<history id="on.last" type="shallow">',
    '<history id="on.exact" type="deep">',
    'target="on.run.sound.loud on.run.track.two"',
    '<transition event="done.state.on" target="off"/>',
  ]) {
    t.match(text, part);
  }
  for (const machine of SAMPLES) t.doesNotThrow(() => xml2js(toScxml(chartModel(machine))));
});

test("export: Mermaid and DOT use the user's names, not XState's internal ones", async (t) => {
  for (const write of [toMermaid, toDot]) {
    const text = write(chartModel(order));
    for (const part of ['v1.0', 'after 2s', 'isPaid and not isBlocked', 'sendParcel']) {
      t.match(text, part);
    }
    t.notMatch(text, 'xstate.');
    t.equal(write(chartModel(player)).match(/->.*LOUD/g)?.length, 2, 'an arrow for each target');
  }
});

test('export: each format says what it cannot hold', async (t) => {
  t.same(exportNotes(chartModel(player), 'config'), []);
  t.match(toJson(chartModel(order)), 'JSON cannot hold and()');
  t.match(toJson(chartModel(odd)), 'cannot hold inline actions, guards or actors');
  t.match(toScxml(chartModel(order)), 'SCXML cannot hold a computed delay');
  t.match(toMermaid(chartModel(player)), '%% Mermaid has no history states');
  t.match(toDot(chartModel(player)), '// DOT has no arrow with several targets');
});

test('drawMachine: rejects other values, formats and views', async (t) => {
  const old = createOldMachine({ predictableActionArguments: true });
  await t.rejects(drawMachine(old as never), /XState 4/);
  await t.rejects(drawMachine({ states: {} } as never), /result of createMachine/);
  await t.rejects(drawMachine(order, { format: 'png' as never }), /no format 'png'; use svg/);
  await t.rejects(drawMachine(order, { view: 'all' as never }), /no view 'all'/);
});

test('charts: every function with options refuses unknown and invalid ones', async (t) => {
  const model = chartModel(order);
  const layout = await layoutOverview(overviewOf(model));
  const refusal = (message: RegExp) => ({ code: 'USAGE', message });
  await t.rejects(drawMachine(order, { fromat: 'dot' } as never), refusal(/mean 'format'/));
  t.throws(() => overviewOf(model, { expanded: true } as never), refusal(/no option 'expanded'/));
  t.throws(() => overviewOf(model, { collapse: 'a' } as never), refusal(/a list of paths/));
  await t.rejects(layoutOverview(layout.overview, { badge: 1 } as never), refusal(/'badges'/));
  t.throws(() => overviewSvg(layout, { embed: true } as never), refusal(/mean 'embedded'/));
});
