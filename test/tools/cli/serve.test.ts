import { once } from 'node:events';
import { get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { t as file, test } from 'tap';
import { SENDS_SIGNALS } from '../../../src/runtime/platform/system.js';
import { WireClient } from '../../services/redis/wire-client.js';
import { conclave } from './child.js';
import { served } from './served.js';

file.setTimeout(0);

test('serve: acknowledged writes survive kill -9', async (t) => {
  const data = join(t.testdir(), 'data');
  const first = await served(['--port', '0', '--data', data, '--groups', '1', '--shards', '1']);
  t.teardown(() => first.child.kill('SIGKILL'));
  const page = /http=(\S+)/.exec(first.line)?.[1] ?? '';
  const [response] = (await once(get(page, { agent: false }), 'response')) as [IncomingMessage];
  t.equal(response.destroy().statusCode, 200, 'its page is there');
  const client = new WireClient(first.port);
  t.equal(await client.ask('SET', 'k', 'v'), 'OK');
  t.equal(await client.ask('INCR', 'n'), 1);
  t.equal((await first.stop('SIGKILL')).code, null);

  const second = await served(['--port', '0', '--data', data, '--no-http']);
  t.teardown(() => second.child.kill('SIGKILL'));
  const again = new WireClient(second.port);
  t.equal(await again.ask('GET', 'k'), 'v');
  t.equal(await again.ask('INCR', 'n'), 2);
  if (SENDS_SIGNALS) second.child.kill('SIGTERM');
  else await conclave(['admin', 'stop', '--port', String(second.port)]);
  t.equal((await second.ended()).code, 0);
});
