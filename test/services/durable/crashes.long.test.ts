import { t as file, test } from 'tap';
import { shopUnderCrashes } from './shop-crashes.js';

file.setTimeout(0);

test('durable: 10,000 orders on three processes survive 5 kills and a shard move', (t) => {
  return shopUnderCrashes(t, 10_000, 5);
});
