import { test } from 'tap';
import type { DemoStore } from '../../../src/tools/cli/demo/demo-store.js';
import { resultStage } from '../../../src/tools/cli/demo/result-stage.js';
import { assertChecks, type StageContext } from '../../../src/tools/cli/demo/stage.js';

/** The read fits no order of the concurrent appends, and the checker must try them to know. */
function slowHistory(): object[] {
  const common = { key: 'k', call: 0, return: 10 };
  const writes = Array.from({ length: 40 }, (_, at) => {
    const op = at % 2 === 0 ? 'put' : 'append';
    return { ...common, client: `c${at}`, op, value: `${at % 4}`, result: { ok: true } };
  });
  const read = { client: 'r', op: 'get', key: 'k', call: 20, return: 30 };
  return [...writes, { ...read, result: { ok: true, value: `0${'1'.repeat(11)}` } }];
}

test('demo: a history check that runs out of time is not called a failure', async (t) => {
  const lines: string[] = [];
  const context = { narrate: (line: string) => void lines.push(line), nowMs: () => 0 };
  const store = { clerk: () => {}, stop: async () => {}, history: slowHistory() };
  const { checks } = await resultStage(
    context as StageContext,
    store as unknown as DemoStore,
    [],
    1,
  );
  t.equal(lines.at(-1), '41 operations on the store: the check did not finish');
  t.throws(() => assertChecks(checks), {
    code: 'TIMEOUT',
    message: /^no check failed.*did not finish/,
  });
  const failed = { claim: 'a shard moved', holds: false };
  t.throws(() => assertChecks([...checks, failed]), { message: /^failed checks: a shard moved$/ });
});
