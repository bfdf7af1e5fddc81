import { test } from 'tap';
import { knownFaults } from '../../../src/tools/scenarios/known-faults.js';
import { INVARIANTS } from '../../../src/tools/sim/invariants.js';
import { runHere } from './in-process.js';

async function explained(...words: string[]): Promise<string> {
  const written: string[] = [];
  const stdout = { columns: 80, write: (text: string) => written.push(text) };
  await runHere(['sim', '--explain', ...words], stdout as unknown as NodeJS.WriteStream);
  return written.join('');
}

test('sim --explain: an invariant is found by its id or by the name in a failure', async (t) => {
  for (const id of ['S6', 's6', 'raft.S6']) {
    t.match(await explained(id), /^S6 +durable commit: Every .*--bug B2-truncates-always\n/s);
  }
  t.match(JSON.parse(await explained('S6b', '--json')), { invariants: [{ id: 'S6b' }] });
});

test('sim --explain: a fault shows how to inject it, or what prevents it', async (t) => {
  t.match(await explained('J6'), /^J6 +the previous owner .*sim --bug J6-deleted-uncommitted /s);
  t.match(await explained('j9'), /^J9 .*\n +prevention: such a move creates no configuration\n$/);
  await t.rejects(explained('J99'), { code: 'USAGE', message: /--explain faults/ });
});

test('sim --explain: the lists are complete and fit the terminal', async (t) => {
  const lists = { invariants: [...INVARIANTS.keys()], faults: knownFaults().map((it) => it.code) };
  for (const [topic, ids] of Object.entries(lists)) {
    const text = await explained(topic);
    const missing = ids.filter((id) => !`\n${text}`.includes(`\n${id} `));
    t.same(missing, []);
    t.notMatch(text, /.{81}/);
  }
});

test('known faults: a fault with an injected bug has no second definition', (t) => {
  const injected = new Set(knownFaults().flatMap(({ code, bug }) => (bug ? [code] : [])));
  const repeated = knownFaults().filter(({ code, bug }) => !bug && injected.has(code));
  t.same(repeated, []);
  t.end();
});
