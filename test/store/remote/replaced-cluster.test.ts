import { test } from 'tap';
import { whyReplaced } from '../../../src/store/remote/replaced-cluster.js';

const at = (place: string, restoredFrom = '') => ({ place, cluster: 'new', restoredFrom });

test('replaced cluster: one reused address does not close a client, but a restore does', (t) => {
  const verdict = (...foreign: ReturnType<typeof at>[]) => whyReplaced('old', [...'abc'], foreign);
  t.equal(verdict(at('a')), undefined);
  t.equal(verdict(at('a', 'third'), at('x'), at('y')), undefined);
  t.match(verdict(at('a'), at('b')), /old was replaced by cluster new at a and cluster new at b/);
  t.match(verdict(at('a', 'old')), /old was restored or recovered as cluster new at a/);
  t.end();
});
