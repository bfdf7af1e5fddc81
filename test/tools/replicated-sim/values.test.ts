import { test } from 'tap';
import { difference, showState } from '../../../src/tools/replicated-sim/values.js';

test('values: a long state or string is shown by the part that differs', (t) => {
  const notes = 'x'.repeat(200);
  t.equal(showState('state', { sum: 2 }, { sum: 1 }), 'state { sum: 2 }');
  t.equal(showState('state', { notes, sum: 2 }, { notes, sum: 1 }), 'state.sum = 2');
  t.match(difference('result', `${notes}Mon`, `${notes}Tue`), /Mon' instead of '….*Tue'$/);
  t.end();
});
