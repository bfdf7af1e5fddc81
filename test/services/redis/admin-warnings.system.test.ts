/** An admin command that lowers fault tolerance says so. */
import { t as file, test } from 'tap';
import { startServer } from '../../../src/entry/lazy.js';
import { ask } from '../../store/bootstrap/fleet.js';
import { conclaveHere } from '../../tools/cli/in-process.js';

file.setTimeout(0);

test('admin: the command line warns, and CONCLAVE.ADMIN logs and replies OK', async (t) => {
  const lines: string[] = [];
  await using server = await startServer({
    memory: true,
    port: 0,
    onEvent: (it) => it.type === 'log' && lines.push(it.message),
  });
  const admin = (line: string) =>
    conclaveHere(['admin', ...line.split(' '), '--port', `${server.port}`]);
  const weaker = /warning: shards have moved to group 2, which tolerates 0 replica failures/;
  t.match(await admin('join 2:1'), { code: 0, stdout: 'done', stderr: weaker });
  t.match(await admin('move 0,15 2'), { code: 0, stderr: weaker });
  t.match(await admin('join 2:1 --verbose'), { stdout: /^done: group 2 is now in the store/ });
  t.match(await admin('leave 2'), { code: 0, stdout: /^done\n$/, stderr: /^$/ });
  t.equal(await ask(server.port, 'CONCLAVE.ADMIN', 'remove-replica', '1', 'g1n3'), 'OK');
  t.match(lines.at(-1), /^group 1 now tolerates 0 replica failures instead of 1/);
});
