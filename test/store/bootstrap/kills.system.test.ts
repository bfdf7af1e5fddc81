import { t as file, test } from 'tap';
import { killServers } from './kills.js';

file.setTimeout(0);

test('serve --join: a history under kills of any server is linearizable', async (t) => {
  await killServers(t, 3);
});
