import { test } from 'tap';
import { decodeGroupCommand, encodeFreeze } from '../../../actors/shards/group-commands.js';

test('shards: a freeze command from an older log is valid without a copy id', (t) => {
  const of = { shard: 3, number: 7 };
  const command = encodeFreeze(of, { copy: 5, at: 9 });
  t.same(decodeGroupCommand(command), { type: 'freeze', ...of, next: { copy: 5, at: 9 } });
  // The last two fields came later.
  const older = command.subarray(0, command.byteLength - 12);
  t.same(decodeGroupCommand(older), { type: 'freeze', ...of, next: { copy: 0, at: 0 } });
  t.end();
});
