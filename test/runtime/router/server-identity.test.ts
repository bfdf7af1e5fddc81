import { test } from 'tap';
import {
  identityMismatch,
  nextIncarnation,
  withTwin,
} from '../../../src/runtime/router/server-identity.js';

const after = (marks: string) => [...marks].reduce(nextIncarnation, { id: 'disk', life: 0 });

test('identity: a copy does not become the original by being started often', (t) => {
  for (const own of ['ab', 'abc', `ab${'c'.repeat(100)}`]) {
    t.equal(identityMismatch(after('ab'), after(own)), undefined);
  }
  for (const copy of ['a', 'ax', 'axyz'])
    t.equal(identityMismatch(after('ab'), after(copy)), 'copy');
  t.equal(identityMismatch({ id: 'disk', life: 1 }, after('ab')), undefined, 'known without marks');
  t.end();
});

test('identity: a clone is refused, and never locks out the original', (t) => {
  const known = withTwin(withTwin(after('ab'), after('abx')), after('ab'));
  const verdicts = ['abx', 'abxy', 'ab', 'abc'].map((it) => identityMismatch(known, after(it)));
  t.strictSame(verdicts, ['copy', 'copy', undefined, undefined]);
  t.end();
});
