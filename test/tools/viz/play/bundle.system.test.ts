import { join } from 'node:path';
import { type Test, test } from 'tap';
import { bundleModule } from '../../../../src/tools/cli/player/bundle-module.js';
import { runBundle } from '../../../../src/tools/viz/play/bundle.js';
import { type Files, projectWith } from '../../cli/user-project.js';

const STARTS_ACTOR = `import { createActor, createMachine, fromPromise, toPromise } from 'xstate';
  export const effects = [];
  const child = createMachine({ invoke: { src: fromPromise(async () => effects.push('actor')) } });
  export const actor = createActor(createMachine({
    entry: () => effects.push('action'), invoke: { src: child },
    initial: 'a', states: { a: { on: { go: 'b' } }, b: {} },
  })).start();
  actor.send({ type: 'go' });`;

function load(t: Test, files: Files): Promise<unknown> {
  return runBundle(bundleModule(join(projectWith(t, files), 'main.ts')));
}

test('an actor that the module starts changes state without side effects', async (t) => {
  const { effects, actor } = Object(await load(t, { 'main.ts': STARTS_ACTOR }));
  t.same(effects, []);
  t.equal(actor.getSnapshot().value, 'b');
});

test('a module that waits for such an actor fails instead of hanging', async (t) => {
  const files = { 'main.ts': `${STARTS_ACTOR} await toPromise(actor);` };
  await t.rejects(load(t, files), /it waits for an actor/);
});

test('an import that looks like a style sheet but resolves to code is bundled', async (t) => {
  const files = {
    'main.ts': "export { width } from './theme.css';",
    'theme.css.ts': 'export const width = 7;',
  };
  t.equal(Object(await load(t, files)).width, 7);
});
