import { t as file, test } from 'tap';
import { skip } from './previous-release.js';
import { upgradeFrom } from './rolling.js';

file.setTimeout(0);

test('upgrade: release 0.8.0 is upgraded, with a rollback and a move', { skip }, (t) => {
  return upgradeFrom(t, '0.8.0', 6);
});
