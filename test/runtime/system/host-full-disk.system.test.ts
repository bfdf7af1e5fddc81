import { readdirSync } from 'node:fs';
import { test } from 'tap';
import { until } from '../../until.js';
import { scene, UNRULY } from './host-actors.js';

const MEBIBYTE = 1024 * 1024;

test('host: an idle actor deletes its obsolete segments once the disk has space', async (t) => {
  const dataDir = t.testdir();
  const { system, tell, ask } = await scene(t, { dataDir });
  const untilOneSegment = async () => {
    const names = () => readdirSync(dataDir, { recursive: true, encoding: 'utf8' });
    await until(() => names().filter((it) => it.endsWith('.log')).length === 1);
  };
  await system.spawn({ name: 'a', module: UNRULY });
  await ask('a', 'write', 1, MEBIBYTE);
  await ask('a', 'forget');
  await untilOneSegment();

  await system.restart('a');
  await ask('a', 'write', 2, MEBIBYTE);
  tell('a', 'failNextFile');
  await ask('a', 'forget');
  await untilOneSegment();
  t.same(await ask('a', 'ping'), ['a', 2], 'without another restart');
});
