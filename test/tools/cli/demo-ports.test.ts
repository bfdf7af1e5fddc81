import { test } from 'tap';
import { ConclaveError } from '../../../src/runtime/support/errors.js';
import { atFirstFree, portsFrom } from '../../../src/tools/cli/demo/ports.js';

test('demo: listens on the requested port, the default port, or any free port', async (t) => {
  const tried: number[] = [];
  const taken = async (port: number): Promise<string> => {
    tried.push(port);
    if (port !== 0) throw new ConclaveError('LISTEN', `port ${port} is taken`);
    return 'any';
  };
  t.equal(await atFirstFree(portsFrom(undefined, 6380), taken), 'any');
  t.same(tried, [6380, 0]);
  await t.rejects(atFirstFree(portsFrom(7000, 6380), taken), /7000 is taken/);
  t.same(tried, [6380, 0, 7000], 'a port that was named is not exchanged');
});
