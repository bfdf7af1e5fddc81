/** The leader's side of a backup, when its reader is slow, repeats queries or disappears. */
import { test } from 'tap';
import { bytesOf, stringOf } from '../../../actors/codec/byte-strings.js';
import { ByteReader } from '../../../actors/codec/bytes.js';
import { encodeAppend, encodeDelete, encodePut } from '../../../actors/kv/commands.js';
import { KvMachine } from '../../../actors/kv/kv-machine.js';
import {
  type BackupQuery,
  type BackupReply,
  decodeBackupReply,
  encodeBackupQuery,
  newestCopies,
} from '../../../actors/rsm/backup-protocol.js';
import {
  BackupSource,
  CAPTURES_MAX,
  IDLE_MICROS_MAX,
  PAUSE_MICROS_MAX,
} from '../../../actors/rsm/backup-source.js';
import { Replicated } from '../../../actors/rsm/replicated.js';
import { Sessions } from '../../../actors/rsm/sessions.js';
import { encodeCommand, encodeCommands } from '../../../actors/rsm/wire.js';
import { GroupMachine } from '../../../actors/shards/group-machine.js';

function leader() {
  const source = new BackupSource(new Replicated(new KvMachine(), new Sessions(1)));
  const ask = (nowMicros: number, query: Partial<BackupQuery>): BackupReply => {
    source.expire(nowMicros);
    const bytes = encodeBackupQuery({ operation: 'capture', id: 'a', ...query });
    const reply = source.read(bytes, { index: 0, timeMicros: 0, nowMicros });
    return decodeBackupReply(reply) as BackupReply;
  };
  return { source, ask };
}

test('backup source: a pause ends by itself, and a capture after that fails', async (t) => {
  const { source, ask } = leader();
  const token = new ByteReader(ask(1, { operation: 'pause' }).body).number();
  t.ok(source.isPaused);
  source.expire(1 + PAUSE_MICROS_MAX);
  t.notOk(source.isPaused);
  // A duplicate of the query pauses the group again, but writes may have slipped in between.
  ask(2 + PAUSE_MICROS_MAX, { operation: 'pause' });
  t.equal(ask(3 + PAUSE_MICROS_MAX, { number: token }).status, 'gone');
  t.notOk(source.isActive);
});

test('backup source: captures are limited, and expire when they are not read', async (t) => {
  const { source, ask } = leader();
  for (let id = 0; id < CAPTURES_MAX(); id++) t.equal(ask(0, { id: `${id}` }).status, 'ok');
  t.equal(ask(0, { id: 'one more' }).status, 'busy');
  const chunk = ask(IDLE_MICROS_MAX - 1, { operation: 'chunk', id: '0' });
  t.same(ask(IDLE_MICROS_MAX, { operation: 'chunk', id: '0' }), chunk, 'a repeat gets the same');
  t.equal(ask(IDLE_MICROS_MAX, { operation: 'chunk', id: '1' }).status, 'gone');
  source.expire(2 * IDLE_MICROS_MAX);
  t.notOk(source.isActive);
});

test('backup source: the reply of a group without backups is recognized', async (t) => {
  const create = () => new KvMachine();
  const group = new GroupMachine({ gid: 1, shards: 1, sessionTtlMicros: 1, create });
  const query = encodeBackupQuery({ operation: 'keepAlive', id: 'a' });
  const reply = group.read(query, { index: 0, timeMicros: 0, nowMicros: 0 }) as Uint8Array;
  t.equal(decodeBackupReply(reply), undefined);
});

test('backup: a moving shard is taken from its source until the destination has it all', async (t) => {
  const copy = (stage: 'owned' | 'leaving' | 'arriving', configuration = 5) => {
    return { shard: 0, configuration, stage };
  };
  for (const [newer, older] of [
    [copy('leaving'), copy('arriving')],
    [copy('owned'), copy('leaving')],
    [copy('leaving'), copy('owned', 4)],
  ] as const) {
    t.equal(newestCopies([newer, older]).get(0), newer);
    t.equal(newestCopies([older, newer]).get(0), newer);
  }
});

test('a backup has no deleted value in a cached reply, and still prevents a repeat', async (t) => {
  const sessions = new Sessions(1);
  const state = new Replicated(new KvMachine(), sessions);
  const commands = [
    [1, encodePut('k', bytesOf('secret'))],
    [2, encodeAppend('k', bytesOf('!'), true)],
  ] as const;
  const entry = encodeCommands({ session: sessions.open(0), first: 1, commands });
  const reply = state.apply(1, entry, true);
  state.apply(2, encodeCommand([encodeDelete('k')]), false);
  const backup = state.snapshotForBackup() as Uint8Array;
  t.notMatch(stringOf(backup), 'secret');
  t.same(state.apply(3, entry, true), reply, 'the running store keeps its replies');
  state.restore(3, backup);
  state.apply(4, entry, false);
  t.equal(state.machine.memoryUse?.().keys, 0);
});
