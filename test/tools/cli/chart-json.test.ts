import { test } from 'tap';
import { and, createMachine, not, or, stateIn } from 'xstate';
import { CHARTS } from '../../../machines/charts.js';
import { chartModel, toJson, toMermaid } from '../../../src/tools/charts/index.js';
import { machineFromJson } from '../../../src/tools/cli/chart-json.js';

test('machine JSON: an exported chart is drawn like its machine', (t) => {
  const guard = and(['hasFunds', or([not('isBlocked'), stateIn('#order.b')])]);
  const order = createMachine({
    id: 'order',
    initial: 'a',
    states: {
      a: { on: { PAY: { guard, actions: 'charge', target: 'b' } }, after: { timeout: 'b' } },
      b: { invoke: { src: 'ship', onError: { guard: not('isLate'), target: 'a' } } },
    },
  });
  for (const model of [order, ...CHARTS].map((it) => chartModel(it))) {
    const read = chartModel(machineFromJson(toJson(model), 'a.json'));
    t.equal(toMermaid(read), toMermaid(model), model.name);
  }
  t.end();
});

test('machine JSON: an error names the line or the state', (t) => {
  const messages = {
    '': /not valid JSON: .*\n {2}at a\.json:1$/,
    '{\n"id": true,\n"states": oops\n}': /Unexpected token 'o'\n {2}at a\.json:3$/,
    '{\n"id": "a"\n"states": {}\n}': /at a\.json:3$/,
    '{ "name": "a package" }': /has no 'states'/,
    '{ "states": ["a"] }': /'states' of the machine must be an object/,
    '{ "states": { "a": null } }': /the state 'a' is not an object/,
    '{ "on": { "GO": [{ "cond": "isReady" }] } }': /XState 4's 'cond'/,
    '{ "initial": "a", "states": { "a": { "on": { "GO": "b" } } } }': /'b' does not exist/,
  };
  for (const [text, message] of Object.entries(messages)) {
    t.throws(() => machineFromJson(text, 'a.json'), { message });
  }
  t.end();
});
