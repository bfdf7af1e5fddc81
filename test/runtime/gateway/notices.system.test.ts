import { test } from 'tap';
import { ECHO, serverOf } from './pair.js';

test('notices: the death of the gateway does not report its server as dead', async (t) => {
  const { system } = await serverOf(t, 'a');
  await system.spawn({ name: 'echo', module: ECHO });
  const dead: string[] = [];
  system.endpoint('listener').onNotice(({ node }) => dead.push(node));
  await system.restart('@a');
  await system.kill('echo');
  t.same(dead, ['echo']);
});
