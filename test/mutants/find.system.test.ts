import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'tap';
import { findMutants } from './find.js';
import type { Rule } from './mutant.js';
import { readSources } from './sources.js';

/** The changes that rules make in a source, as `before → after`, by rule. */
function changesOf(source: string): (rule: Rule | 'harmless') => readonly string[] {
  const folder = mkdtempSync(join(tmpdir(), 'conclave-rules-'));
  try {
    writeFileSync(join(folder, 'source.ts'), `${source}\n`);
    const found = findMutants(readSources(folder, ['source.ts']));
    return (rule) =>
      found.filter((it) => (it.harmless ? 'harmless' : it.rule) === rule).map(({ after }) => after);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

test('mutants: each rule produces its mutations, and no unobservable ones', (t) => {
  const of = changesOf(`
interface Log { readonly lastIndex: number; readonly firstIndex: number; readonly term: number }
type Effect = { readonly type: 'persist' | 'send'; readonly after: 'now' | 'durable' };
export function take(log: Log, prevIndex: number, isVoter: boolean): [Log, Effect[]] {
  if (prevIndex < 0) throw new RangeError('no index');
  if (prevIndex > log.lastIndex) return [log, []];
  const next = { ...log, lastIndex: Math.min(7, 9) + 1 };
  const says = isVoter && next.term === 5;
  const first = { type: 'persist', after: 'durable' } as const;
  return [next, says ? [first, { type: 'send', after: 'now' }] : []];
}
export class Counter {
  #total = 0;
  add(): void { this.#total += 1; this.add(); }
}`);
  t.same(of('early return'), ['if (false) return [log, []];']);
  t.same(of('boundary'), ['if (prevIndex >= log.lastIndex) return [log, []];']);
  t.same(of('operand'), ['const says = next.term === 5;', 'const says = isVoter;']);
  t.same(of('one off'), ['const next = { ...log, lastIndex: Math.min(7, 9) };']);
  t.same(of('min and max'), ['const next = { ...log, lastIndex: Math.max(7, 9) + 1 };']);
  t.same(of('field'), ['if (prevIndex > log.firstIndex) return [log, []];']);
  t.same(of('early answer'), [`const first = { type: 'persist', after: 'now' } as const;`]);
  t.same(of('write'), [
    'const next = { ...log, lastIndex: log.lastIndex };',
    'add(): void { this.add(); }',
  ]);
  t.same(of('statement'), ['add(): void { this.#total += 1; }']);
  t.same(of('effect'), [
    `return [next, says ? [{ type: 'send', after: 'now' }] : []];`,
    'return [next, says ? [first] : []];',
  ]);
  t.end();
});

test('mutants: harmless mutations are recognized by their form, and similar ones are not', (t) => {
  const of = changesOf(`
export function wait(now, deadline, index, old) {
  use(now < deadline);
  use(index < LOG_BYTES_MAX);
  use(deadline > 0, index < TRIES_MAX, index < termAt(1), old ? 'now' : 'later');
  if (old) logger.log('late');
  use(old ? 'too late' : '');
}`);
  t.same(of('harmless'), [
    'use(now <= deadline);',
    'use(index <= LOG_BYTES_MAX);',
    `if (false) logger.log('late');`,
    `if (true) logger.log('late');`,
    `use(true ? 'too late' : '');`,
    `use(false ? 'too late' : '');`,
  ]);
  t.end();
});
