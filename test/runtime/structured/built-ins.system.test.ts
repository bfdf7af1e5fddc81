/** Values on real threads and disks. `built-ins.test.ts` has the table of all classes. */
import { once } from 'node:events';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { ActorSystem, startReplicated } from '../../../src/entry/lazy.js';
import { projectWith } from '../../tools/cli/user-project.js';
import { until } from '../../until.js';

file.setTimeout(120_000);

const FILES = {
  'loans.mjs': `
    class Money { cents = 5; }
    const MAKERS = { query: () => new URLSearchParams('a=1'), money: () => new Money() };
    export default class Loans {
      #state = { count: 0 };
      apply({ make, ...fields }) {
        this.#state = { ...this.#state, ...fields, count: this.#state.count + 1 };
        if (make) this.#state.made = MAKERS[make]();
        return this.#state.due;
      }
      read() { return [this.#state.due, this.#state.made?.constructor.name]; }
      snapshot() { return this.#state; }
      restore(state) { this.#state = state; }
    }`,
  'actor.mjs': `export const actor = (input) => {
    throw new Error('the year is ' + input.due.year);
  };`,
};
const due = Temporal.PlainDate.from('2030-05-01');

test('values: no later snapshot that loses a value replaces the log', async (t) => {
  const project = projectWith(t, FILES);
  const start = (name: string) => {
    const [stateMachine, dataDir] = [join(project, 'loans.mjs'), join(project, name)];
    return startReplicated({ stateMachine, dataDir, replicas: 1, maxRaftState: 20_000 });
  };
  for (const [make, type] of Object.entries({ query: 'URLSearchParams', money: 'Money' })) {
    await using loans = await start(make);
    await loans.submit({});
    await loans.snapshot();
    t.ok(due.equals(await loans.submit({ due })));
    await loans.snapshot();
    await loans.submit({ make });
    const warnings: string[] = [];
    void once(process, 'warning').then(([warning]) => warnings.push(warning.code));
    await until(() => loans.submit({ note: 'x'.repeat(10_000) }).then(() => warnings.length > 0));
    t.same(warnings, ['CONCLAVE_SNAPSHOT']);
    await loans.restart(loans.leader());
    const [restored, name] = await loans.read<[unknown, string]>();
    t.ok(restored instanceof Temporal.PlainDate && restored.equals(due));
    t.equal(name, type);
    if (make !== 'query') continue;
    await t.rejects(loans.backup(join(project, 'backup')), { message: /a URLSearchParams/ });
    await t.rejects(loans.submit({ made: new Headers() }), { code: 'USAGE', message: /a Headers/ });
  }
});

test('values: the input of an actor may hold a Temporal value', async (t) => {
  const module = join(projectWith(t, FILES), 'actor.mjs');
  await using system = await ActorSystem.start({ memory: true });
  const spawn = (input: unknown) => system.spawn({ name: 'a', module, input });
  await t.rejects(spawn({ stop: new AbortController() }), { message: /AbortController/ });
  await t.rejects(spawn({ due }), { message: /the year is 2030/ });
});
