import { join } from 'node:path';
import { SeedPool } from '../../../src/tools/cli/seed-pool.js';
import { firstOrRest, HAS_SAMPLE, scaledTest } from '../../repeats.js';

/** A correct machine. Later methods replace earlier ones. */
const machine = (methods: string, top = ''): string => `${top}
  export default class {
    sums = {};
    add(key, n) { return (this.sums[key] = (this.sums[key] ?? 0) + n); }
    apply({ key, n }) { if (n === 9) throw new Error('refused'); return this.add(key, n); }
    read(key) { return this.sums[key]; }
    snapshot() { return this.sums; }
    restore(sums) { this.sums = sums; }
    ${methods}
  }
  export function* operations({ pick, integer }) {
    for (let left = 40; left > 0; left--) yield { key: pick(['a', 'b']), n: integer(1, 9) };
  }`;
const adding = (value: string): string => `apply({ key }, context) { this.add(key, ${value}); }`;
const LOG_DATE = 'new Date(context.timeMicros / 1000)';
const counter = (initial: string): string => `const state = ${initial};
  module.exports = {
    apply: (n) => (state.sum += n),
    snapshot: () => state.sum,
    restore: (sum) => (state.sum = sum),
    operations: () => [1, 2, 3],
  };`;

const CASES: Readonly<Record<string, readonly [source: string, invariant?: string]>> = {
  'correct.mjs': [machine('')],
  'typed.ts': [machine('limit: number = 1;')],
  'log-time.mjs': [machine(adding('context.timeMicros'))],
  'top-level-await.mjs': [machine('', 'await 0;')],
  'module-state.cjs': [
    `let sum = 0;
    module.exports = { apply: (n) => (sum += n), snapshot: () => sum, restore: (it) => (sum = it) };
    module.exports.operations = () => [1, 2, 3];`,
  ],
  'date.mjs': [machine(adding('new Date().toISOString() + performance.now()'))],
  'early-date.mjs': [machine(adding('startMs'), 'const startMs = Date.now();'), 'snapshot'],
  'local-day.mjs': [machine(adding(`${LOG_DATE}.getDate()`)), 'divergence'],
  'local-parse.mjs': [machine(adding("Date.parse('2030-05-01T10:00')")), 'divergence'],
  'local-format.mjs': [
    machine(adding(`days.format(${LOG_DATE})`), 'const days = new Intl.DateTimeFormat();'),
    'divergence',
  ],
  'explicit-zone.mjs': [
    machine(
      adding(`days.format(${LOG_DATE}) + new Date('2030-05-01').getUTCHours()`),
      "const days = new Intl.DateTimeFormat('en', { timeZone: 'Asia/Tokyo' });",
    ),
  ],
  'random.mjs': [machine(adding('random()'), 'const { random } = Math;')],
  'early-random.mjs': [machine('sums = { id: Math.random() };'), 'divergence'],
  'uuid.mjs': [machine(adding('randomUUID()'), "import { randomUUID } from 'node:crypto';")],
  'package-uuid.mjs': [machine(adding('ids.next()'), "import ids from 'ids';")],
  'global.mjs': [machine(adding('++globalThis.count'), 'globalThis.count ??= 0;'), 'divergence'],
  'shared.mjs': [machine(adding('++shared.id'), 'const shared = { id: 0 };'), 'snapshot'],
  'imported.mjs': [
    `export * from './shared.mjs'; export { default } from './shared.mjs';`,
    'snapshot',
  ],
  'private.mjs': [machine(`#id = 0; ${adding('++this.#id')}`), 'snapshot'],
  'no-restore.mjs': [machine('restore() {}'), 'snapshot'],
  'merges.mjs': [machine('restore(sums) { this.sums = { ...sums, ...this.sums }; }'), 'snapshot'],
  'read-writes.mjs': [machine('read({ key }) { return this.add(key, 1); }'), 'read'],
  'invariant.mjs': [machine('', 'export const invariant = ({ a = 0 }) => a < 20;'), 'invariant'],
  'invariant-method.mjs': [machine('invariant() { return !this.sums.a; }'), 'invariant'],
  'invariant-error.mjs': [machine('', 'export const invariant = () => new Error();'), 'invariant'],
  'invariant-variable.cjs': [
    `${counter('{ sum: 0 }')} module.exports.invariant = () => state.sum < 2;`,
    'invariant',
  ],
  'json-state.cjs': [counter("require('./initial.json')")],
  'alias.mjs': [`export * from '#sum'; export { default } from '#sum';`],
  'sum.mjs': [
    `let sum = 0;
    export default { apply: (n) => (sum += n), snapshot: () => sum, restore: (it) => (sum = it) };
    export const operations = () => [1, 2, 3];`,
  ],
  'tsconfig-alias.ts': [`export * from '@/sum.mjs'; export { default } from '@/sum.mjs';`],
  'alias-json.cjs': [counter("require('#initial')")],
  'alias-package.mjs': [machine('', "import '#package';")],
  'absolute.cjs': [counter("require(__dirname + '/initial.json')")],
  'resolves.mjs': [machine('', "import.meta.resolve('./correct.mjs');")],
};

const INVALID: Readonly<Record<string, readonly [source: string, error: RegExp]>> = {
  'none.mjs': [machine('').replace('export function', 'function'), /needs a generator/],
  'async.mjs': [machine('').replace('function*', 'async function*'), /synchronous generator/],
  'always-throws.mjs': [machine(adding('missing')), /every operation fails.*missing is not/],
  'typo.mjs': [machine('', 'export const invariants = () => false;'), /did you mean 'invariant'/],
};

scaledTest(
  'sim MODULE: finds the mistakes of a state machine, and passes correct ones',
  async (t) => {
    const files = Object.entries({ ...CASES, ...INVALID }).map(([name, [source]]) => [
      name,
      source,
    ]);
    const imports = { '#sum': './sum.mjs', '#initial': './initial.json', '#package': 'dependency' };
    const directory = t.testdir({
      ...Object.fromEntries(files),
      'initial.json': '{ "sum": 0 }',
      'package.json': JSON.stringify({ imports }),
      'tsconfig.json': JSON.stringify({ compilerOptions: { paths: { '@/*': ['./*'] } } }),
      node_modules: {
        dependency: { 'index.js': '' },
        ids: { 'index.js': "exports.next = require('node:crypto').randomUUID;" },
      },
    });
    const worker = new URL('../../../src/tools/cli/sim-module.js', import.meta.url);
    const pool = new SeedPool({ worker, jobs: 1, signal: new AbortController().signal });
    t.teardown(() => pool.destroy());
    const run = (name: string, seed: number) => {
      return pool.run({
        scenario: join(directory, name),
        seed,
        nodes: 3,
        durationMicros: 5_000_000,
      });
    };
    for (const [name, [, invariant]] of Object.entries(CASES)) {
      for (const seed of firstOrRest([1, 2])) {
        const { failure } = (await run(name, seed)).result;
        t.equal(
          failure?.invariant,
          invariant && `replicated.${invariant}`,
          `${name}: ${failure?.detail}`,
        );
      }
    }
    if (!HAS_SAMPLE) return;
    for (const [name, [, error]] of Object.entries(INVALID)) await t.rejects(run(name, 1), error);
  },
);
