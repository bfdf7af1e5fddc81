import { test } from 'tap';
import { until } from './until.js';

test('until: it resolves when the condition is met', async (t) => {
  let calls = 0;
  await until(async () => ++calls === 3);
  t.equal(calls, 3);
});

test('until: at the deadline it names the condition and its caller', async (t) => {
  const leaders: string[] = [];
  const expected = { message: /within 1 ms: .*leaders\.length > 0/, stack: /until\.test\./ };
  await t.rejects(
    until(() => leaders.length > 0, { deadlineMs: 1 }),
    expected,
  );
  const neverAnswers = () => new Promise<boolean>(() => {});
  await t.rejects(until(neverAnswers, { deadlineMs: 1 }), /within 1 ms/);
});
