import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import type { Test } from 'tap';
import type { Output } from '../../../../src/tools/cli/output.js';
import { BackgroundSearch } from '../../../../src/tools/cli/viz/background-search.js';
import { ROOT } from '../../../docs/documents.js';
import { repeatTest, test } from '../../../repeats.js';
import { conclaveHere } from '../../cli/in-process.js';
import { projectWith } from '../../cli/user-project.js';

const IMPORTS = `import { defineSystem, peer } from 'conclave/system';
  import { assign, createMachine, sendTo } from 'xstate';`;
const NONE = 'loss: false, duplicate: false, reorder: false, delay: false, crash: false';

/** In the seeds, b's message always arrives first. That of c can pass it only if it is instant. */
const race = (checks: string) => `${IMPORTS}
  const go = (type) => sendTo(peer('a'), { type });
  const first = { on: { b: 'b', c: 'c' } };
  export default defineSystem({
    actors: {
      a: { machine: createMachine({ initial: 'first', states: { first, b: {}, c: {}, d: {} } }) },
      b: { machine: createMachine({ entry: go('b') }) },
      c: { machine: createMachine({ after: { 2.5: { actions: go('c') } } }) },
    },
    faults: { ${NONE} },
    ${checks}
  });`;

const counter = (more = '') => `${IMPORTS}
  const actions = assign(({ context: { n } }) => { ${more}; return { n: n + 1 }; });
  const on = { after: { 5: { target: 'on', reenter: true, actions } } };
  const machine = createMachine({ context: { n: 0 }, initial: 'on', states: { on } });
  export default defineSystem({ actors: { a: { machine } }, faults: { ${NONE} } });`;

function simOf(t: Test, source: string) {
  const file = join(projectWith(t, { 'a.mjs': source }), 'a.mjs');
  const sim = (...words: string[]) => conclaveHere(['sim', file, ...words]);
  const json = async (...words: string[]) => JSON.parse((await sim(...words, '--json')).stdout);
  return { file, sim, json };
}

test('exhaustive: a finding that the seeds miss fails the command, and its path replays', async (t) => {
  const { file, sim, json } = simOf(t, race("invariant: ({ a }) => !a.matches('c') || 'c won'"));
  const stdout = /1,000 seeds, 0 failures.*a gets c from c.*c won.*--path .*Exhaustive: 1 failure/s;
  t.match(await sim(), { code: 1, stdout });
  const report = await json('--exhaustive');
  const failure = { seed: null, scenario: file, invariant: 'invariant', detail: 'c won' };
  t.match(report, { seeds: 0, failures: [failure], exhaustive: { verdict: 'failed' } });
  const [{ path, link }] = report.failures;
  const page = readFileSync(fileURLToPath(link), 'utf8');
  t.ok(/id="trace">[^\n]*"seed":null/.test(page), "the page's trace names no seed");
  t.match(await sim('--path', path, '--trace', `${file}.jsonl`), { code: 1, stdout: 'c won' });
  t.match(readFileSync(`${file}.jsonl`, 'utf8'), '"violation"');
  writeFileSync(file, race(''));
  t.match(await sim('--path', path), { code: 0, stdout: 'no check failed' });
  t.match(await sim('--path', 'm0.1.7'), { code: 2, stderr: /does not fit.*without --path/ });
});

repeatTest('exhaustive: a pass warns of an ignored message that the seeds miss', async (t) => {
  const source = race('').replace('c: {}, d', "c: { type: 'final' }, d");
  const { sim, json } = simOf(t, source);
  t.same((await json('--seeds', '1..20')).warnings, []);
  t.match(await sim('--exhaustive'), { code: 0, stderr: /had finished: 'b' to 'a'/ });
});

repeatTest("exhaustive: the playground's search on each save runs only the seeds", async (t) => {
  const { file } = simOf(t, race("invariant: ({ a }) => !a.matches('c') || 'c won'"));
  const search = new BackgroundSearch(file, { note() {} } as unknown as Output);
  t.teardown(() => search.stop());
  const result = await new Promise((resolve) => search.start(resolve));
  t.match(result, { type: 'passed', text: 'No violation in 1,000 runs.' });
});

repeatTest('exhaustive: the flags select the phases, and the JSON keeps its fields', async (t) => {
  const { sim, json } = simOf(t, race("sometimes: { 'c wins': ({ a }) => a.matches('c') }"));
  const seeds = await json('--no-exhaustive');
  const both = await json();
  t.same(
    Object.keys(both).filter((it) => !(it in seeds)),
    ['exhaustive'],
  );
  t.same(Object.keys(await json('--exhaustive')), Object.keys(both));
  t.match([seeds.unmet, both.unmet], [["sometimes 'c wins' was true in no run"], []]);
  for (const flags of ['--seed 1', '--seeds 1..3'])
    t.notOk((await json(...flags.split(' '))).exhaustive);
  const refused = ['--exhaustive --seed 1', '--budget 2 --no-exhaustive', '--path i0 --budget 2'];
  for (const flags of refused) t.match(await sim(...flags.split(' ')), { code: 2 }, flags);
  t.match(await conclaveHere(['sim', '--exhaustive']), { code: 2, stderr: 'needs a module' });
});

repeatTest(
  'exhaustive: without the seeds, an unmet goal fails, and so does a skipped search',
  async (t) => {
    const { sim } = simOf(t, race("sometimes: { never: ({ a }) => a.matches('d') }"));
    const stdout =
      /^Exhaustive: complete, .*Turned off in 'faults': loss, .*'never' was true in no run/s;
    t.match(await sim('--exhaustive'), { code: 1, stdout });
    const source = `${IMPORTS} const machine = createMachine({ context: { run() {} } });
    export default defineSystem({ actors: { a: { machine } } });`;
    const skipped = simOf(t, source);
    const line = /0 failures.*\nExhaustive: skipped, because the state of 'a' holds a function/s;
    t.match(await skipped.sim(), { code: 0, stdout: line });
    t.match(await skipped.sim('--exhaustive'), {
      code: 2,
      stderr: /function.*without --exhaustive/,
    });
  },
);

/** A family of counters, whose member `a b` gets requests. */
const requested = (fields: string): string => `${IMPORTS}
  const add = { actions: assign({ n: ({ context }) => context.n + 1 }) };
  const sizeOf = ({ families }) => families.f.get('a b')?.context.n ?? 0;
  export default defineSystem({
    families: { f: { machine: createMachine({ context: { n: 0 }, on: { add } }), persist: true } },
    requests: { f: { keys: ['a b'], events: ['add'] } },
    ${fields}
  });`;

test('exhaustive: the verdict names the requests and the limit of within', async (t) => {
  const verdictOf = async (fields: string): Promise<string> => {
    const { stdout } = await simOf(t, requested(fields)).sim('--exhaustive', '--budget', '0.01');
    return stdout.replace(/\s+/g, ' ');
  };
  const bounded =
    /^Exhaustive: every run within your limit with up to [\d,]+ requests, timeouts or crashes,/;
  t.match(await verdictOf('within: () => true'), bounded);
  const finished =
    /^Exhaustive: finished within your limit, 4 states.* any listed requests, .*up to that limit/;
  t.match(await verdictOf('within: (_, tools) => sizeOf(tools) < 3'), finished);
});

test('exhaustive: --path replays the requests to a member', async (t) => {
  const { sim } = simOf(t, requested("invariant: (_, tools) => sizeOf(tools) < 2 || 'two'"));
  const [, path = ''] = /--path (\S+)/.exec((await sim('--exhaustive')).stdout) ?? [];
  t.match(path, /^[\w.,=+]+$/, 'a shell needs no quotes');
  t.match(await sim('--path', path), { code: 1, stdout: /gets add from application#1.*: two/s });
});

test('exhaustive: a bounded verdict names its bound, the growing field and the next command', async (t) => {
  const stdout = /^Exhaustive: every run with up to [\d,]+ timeouts, .*'n' of a.*--budget 0.1\n$/s;
  t.match(await simOf(t, counter()).sim('--exhaustive', '--budget', '0.01'), { code: 0, stdout });
});

repeatTest(
  "exhaustive: a shorter story replaces the seed's, and both messages are printed",
  async (t) => {
    const source = counter()
      .replace(NONE, 'crash: false')
      .replace(
        'actors: { a: { machine } }',
        `actors: { a: { machine }, b: { machine: createMachine({ initial: 'x', states: { x: { after: { 30: 'y' } }, y: {} } }) } },
     invariant: ({ a, b }) => !b.matches('y') || 'n is ' + a.context.n`,
      );
    const { sim, json } = simOf(t, source);
    const stdout = /shorter run.*n is 0\..*--path .*seed 1 ends with: n is [1-9].*^SEED=1 /ms;
    t.match(await sim(), { code: 1, stdout });
    const shrunk = { seed: 1, detail: /n is [1-9]/, replay: /--seed 1/ };
    t.match(await json(), { failures: [{ seed: 1 }], shrunk, shorter: { detail: 'n is 0' } });
  },
);

test('exhaustive: an exit in a state that only the search reaches fails the command', async (t) => {
  const { sim } = simOf(t, race("invariant: ({ a }) => a.matches('c') ? process.exit(0) : true"));
  t.match(await sim('--exhaustive'), { code: 1, stderr: 'process.exit(0)' });
});

test('exhaustive: Ctrl-C prints the last finished bound', async (t) => {
  const block = "if (n === 50) { writeSync(2, 'blocked'); for (;;); }";
  const { file } = simOf(t, `import { writeSync } from 'node:fs'; ${counter(block)}`);
  const main = join(ROOT, 'dist/src/cli/main.js');
  const child = spawn(process.execPath, [main, 'sim', file, '--exhaustive']);
  t.teardown(() => child.kill('SIGKILL'));
  const stdout = text(child.stdout);
  await once(child.stderr, 'data');
  child.kill('SIGINT');
  t.same(await once(child, 'exit'), [130, null]);
  t.match(await stdout, /^Exhaustive: every run with up to 49 timeouts, 50 states/);
});
