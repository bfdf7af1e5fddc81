/** A key that is kept alive, with a clock that the test controls. */
import { test } from 'tap';
import { bytesOf } from '../../../../actors/codec/byte-strings.js';
import { decodePutRevision } from '../../../../actors/kv/entry-commands.js';
import type { Done } from '../../../../actors/rsm/requests.js';
import { performance } from '../../../../src/runtime/support/timers.js';
import { Clerk } from '../../../../src/services/kv/clerk.js';
import { KeyLease } from '../../../../src/services/kv/entries/key-lease.js';
import { Renewer } from '../../../../src/services/kv/entries/renewer.js';
import { LockHub } from '../../../../src/services/kv/lock-session.js';
import { THREAD_RUNTIME } from '../../../../src/services/kv/thread-runtime.js';
import { BaseClient, type Pending } from '../../../../src/store/clients/base-client.js';
import { ShardDriver } from '../../../actors/kv/shard-driver.js';
import { ManualLoop } from '../../../store/clients/manual-loop.js';

/** Keeps the key `k` alive, with a TTL of 1 s. */
class Owner extends BaseClient {
  readonly shard = new ShardDriver();
  readonly loop = new ManualLoop();
  isCutOff = false;
  end: { why: string; keys: number } | undefined;

  constructor() {
    super();
    const write = { key: 'k', value: bytesOf('v'), ttlMicros: 1_000_000 };
    const revision = decodePutRevision(this.shard.apply({ type: 'put', ...write }));
    const lease = new KeyLease({ ...write, revision, askedMs: 0 }, this, this.loop);
    new Renewer(lease, this.loop).onEnd = (why) => {
      this.end = { why, keys: this.shard.machine.size };
    };
    this.loop.every(10, () => this.shard.pass(10_000));
  }

  requestWithin(_kind: unknown, bytes: Uint8Array, _ms: number | undefined, done: Done): Pending {
    if (!this.isCutOff) done({ ok: true, result: this.shard.apply(bytes), isRepeated: false });
    return { isOver: !this.isCutOff };
  }

  giveUp(): void {}
}

test('an owner renews its key, and gives it up before it expires', async (t) => {
  const owner = new Owner();
  owner.loop.advance(5000);
  t.strictSame(owner.end, undefined);
  owner.isCutOff = true;
  owner.loop.advance(1000);
  t.strictSame(owner.end, { why: 'the key was not renewed in time', keys: 1 });
  t.equal(owner.shard.machine.size, 0);
});

test("an owner does not extend a later owner's key", async (t) => {
  const owner = new Owner();
  owner.shard.apply({ type: 'put', key: 'k', value: bytesOf('w'), ttlMicros: 500_000 });
  owner.loop.advance(500);
  t.strictSame(owner.end, { why: 'the key was lost', keys: 1 });
  t.equal(owner.shard.machine.size, 0);
});

test('after a slow put, the first renewal of keepAlive gets the rest of the timeout', async (t) => {
  let nowMs = 0;
  t.capture(performance, 'now', () => nowMs);
  const client = new Owner();
  client.requestWithin = (kind, bytes, timeoutMs = Infinity, done) => {
    const isPut = kind === 'once';
    nowMs += isPut ? 4000 : timeoutMs;
    if (isPut) done({ ok: true, result: client.shard.apply(bytes), isRepeated: false });
    else done({ ok: false, error: 'timeout', isUnknown: true });
    return { isOver: true };
  };
  const router = { shards: 1, shard: () => client, of: () => client, close() {} };
  const host = { runtime: THREAD_RUNTIME, locks: new LockHub(THREAD_RUNTIME) };
  const clerk = new Clerk(router, {}, host);
  await t.rejects(clerk.keepAlive('k', 'v', { ttlMs: 9000, timeoutMs: 5000 }), { code: 'TIMEOUT' });
  t.equal(Math.round(nowMs), 5000);
});
