/** Every command and function that loads a user's module treats the same files alike. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { t as file } from 'tap';
import { loadModule } from '../../../src/runtime/loader/load.js';
import { ActorSystem } from '../../../src/runtime/system/actor-system.js';
import { startReplicated } from '../../../src/services/kv/index.js';
import { RaftCluster } from '../../../src/services/raft/index.js';
import { startSystem } from '../../../src/services/system/index.js';
import { repeatTest, test } from '../../repeats.js';
import { conclave } from '../../tools/cli/child.js';
import { conclaveHere } from '../../tools/cli/in-process.js';
import { projectWith } from '../../tools/cli/user-project.js';

file.setTimeout(0);

const utf16 = (text: string): Buffer => Buffer.from(`\ufeff${text}\r\n`, 'utf16le');

const FUNCTIONS: Readonly<Record<string, (module: URL) => Promise<{ close(): Promise<void> }>>> = {
  startReplicated: (stateMachine) => startReplicated({ stateMachine, replicas: 1, memory: true }),
  RaftCluster: (module) => RaftCluster.start({ nodes: 1, service: { module }, memory: true }),
  startSystem: (module) => startSystem({ module }),
  spawn: async (module) => {
    const system = await ActorSystem.start();
    await system.spawn({ name: 'a', module }).finally(() => system.close());
    return system;
  },
};

/** An enum and an import without an extension need a compiler. */
const TYPESCRIPT = `import { defineActor } from 'conclave/actors';
import { defineSystem } from 'conclave/system';
import { createMachine } from 'xstate';
import { Step } from './step';
const machine = createMachine({});
export const system = defineSystem({ actors: { a: { machine } } });
export const actor = { definition: defineActor(machine, { boot() {}, receive: () => [], perform: {} }) };
export default { apply: (n: number) => n + Step.One, snapshot: () => 0, restore() {} };`;

test('every function compiles a TypeScript file that Node.js cannot load', async (t) => {
  const folder = projectWith(t, {
    'app.ts': TYPESCRIPT,
    'step.ts': 'export enum Step { One = 1 }',
  });
  for (const [name, start] of Object.entries(FUNCTIONS)) {
    const started = start(pathToFileURL(join(folder, 'app.ts')));
    await t.resolves(
      started.then((it) => it.close()),
      name,
    );
  }
});

test('a module that Node.js can load is not compiled, and runs once if it throws', async (t) => {
  const folder = projectWith(t, {
    'throws.mjs': `import { appendFileSync } from 'node:fs';
    appendFileSync(new URL('in.txt', import.meta.url), 'ran');
    throw new SyntaxError('its own');
    await import('./later.ts');`,
    'later.ts': '',
  });
  await t.rejects(loadModule(pathToFileURL(join(folder, 'throws.mjs')).href), /its own/);
  t.equal(readFileSync(join(folder, 'in.txt'), 'utf8'), 'text\nran');
  t.equal((await loadModule('xstate')).named('createMachine') instanceof Function, true);
  t.equal((await loadModule('data:text/javascript,export const n = 1')).named('n'), 1);
});

const REFUSAL = /wide\.\w+ is encoded as UTF-16LE; save it as UTF-8/;

test('every function refuses a module in UTF-16, and names the encoding', async (t) => {
  const folder = projectWith(t, { 'wide.mjs': utf16('export default 1;') });
  for (const [name, start] of Object.entries(FUNCTIONS)) {
    await t.rejects(start(pathToFileURL(join(folder, 'wide.mjs'))), { message: REFUSAL }, name);
  }
});

test('the refusal names an imported file, in each language and encoding', async (t) => {
  const source = 'export default 1;';
  const cases: [entry: string, imported: string, bytes: Buffer, problem: string][] = [
    ['a.mjs', 'a-part.mjs', utf16(source), 'is encoded as UTF-16LE'],
    ['b.ts', 'b-part.ts', utf16(source).swap16(), 'is encoded as UTF-16BE'],
    ['c.mjs', 'c-part.ts', utf16(source).subarray(2), 'is not UTF-8; save it'],
    ['d.ts', 'd-part.json', utf16('{}'), 'is encoded as UTF-16LE'],
    ['e.ts', 'e-part.cjs', Buffer.from('0000feff0000003b', 'hex'), 'is not UTF-8; save it'],
  ];
  for (const [entry, imported, bytes, problem] of cases) {
    const folder = projectWith(t, { [entry]: `import './${imported}';`, [imported]: bytes });
    const loading = loadModule(pathToFileURL(join(folder, entry)).href);
    await t.rejects(loading, { message: new RegExp(`${imported} ${problem}`) });
  }
});

repeatTest('every command refuses a module in UTF-16, and names the encoding', async (t) => {
  const cwd = projectWith(t, { 'wide.js': utf16(TYPESCRIPT) });
  const path = join(cwd, 'wide.js');
  const commands = [
    ['run', path, '--no-http'],
    ['sim', path],
    ['charts', path],
    ['lab', '3A', path],
    ['mapreduce', path, join(cwd, 'in.txt'), '--out', join(cwd, 'out')],
    ['instances', 'check', path],
  ];
  for (const words of commands) {
    const { code, stderr } = await conclaveHere(words);
    t.match({ code, stderr }, { code: 1, stderr: REFUSAL }, words.join(' '));
    t.notMatch(stderr, /u0000/);
  }
  const onStderr = (text: string, kill: (signal: NodeJS.Signals) => void): void => {
    if (REFUSAL.test(text)) kill('SIGINT');
  };
  for (const command of ['playground', 'viz']) {
    const { stderr } = await conclave([command, path, '--no-open', '--port', '0'], { onStderr });
    t.match(stderr, REFUSAL, command);
  }
});
