/** A server reports a closed connection, so that a worker need not wait for other work. */
import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { test } from 'tap';
import { createMachine } from 'xstate';
import { startDurable } from '../../../src/entry/durable.js';
import { freePorts } from '../../store/bootstrap/fleet.js';

const ENTRY = new URL('../../../src/entry/durable.js', import.meta.url);
const CALLER = `
  import { createMachine } from 'xstate';
  import { connectDurable } from '${ENTRY}';
  const m = createMachine({ on: { go: { actions: () => process.kill(process.pid, 'SIGKILL') } } });
  const options = { machines: { m }, servers: [process.argv[1]], worker: false, leaseMs: 1000 };
  await (await connectDurable(options)).get('m', '1').send({ type: 'go' });
`;

test('a send is undone without other work once its caller has been killed', async (t) => {
  const [peerPort = 0] = await freePorts(1);
  const server = `127.0.0.1:${peerPort}`;
  const errors = new EventEmitter();
  await using durable = await startDurable({
    machines: { m: createMachine({ on: { go: { actions: () => {} } } }) },
    join: [server],
    peerPort,
    dataDir: t.testdir(),
    onError: (error) => errors.emit('reported', error),
  });
  await durable.create('m', '1');
  const reported = once(errors, 'reported');
  const caller = spawn(process.execPath, ['--input-type=module', '--eval', CALLER, server]);
  t.same(await once(caller, 'exit'), [null, 'SIGKILL']);
  t.match(await reported, [{ id: '1', message: /was undone/ }]);
});
