import { t as file, test } from 'tap';
import { shopUnderCrashes } from './shop-crashes.js';

file.setTimeout(0);

test('durable: 400 orders on three processes survive 2 kills and a shard move', (t) => {
  return shopUnderCrashes(t, 400, 2);
});
