import { test } from 'tap';
import { DiskCommits } from '../../../src/runtime/host/disk-commits.js';
import { livenessTicks } from '../../../src/runtime/host/liveness-ticks.js';
import { stream } from '../../../src/runtime/random/prng.js';
import type { LogFiles, SegmentFile } from '../../../src/runtime/storage/log/log-files.js';
import { MemoryLog } from '../../../src/runtime/storage/log/memory-log.js';
import { TICK_MICROS } from '../../../src/runtime/storage/log/sync-meter.js';
import { ReplicaProbe } from '../../../src/store/telemetry/replica-probe.js';
import { ReplicaStats } from '../../../src/store/telemetry/replica-stats.js';
import { SimulatedDisk } from '../../../src/tools/sim/simulated-disk.js';

const MILLI = 1000;

/** A log on a disk whose syncs take as long as the test says, or end when it says. */
function stage() {
  const time = { now: 0, syncMicros: 100, pausedMicros: 0, cpuWaitMicros: 0 };
  const pause = (micros: number): void => {
    time.now += micros;
    time.pausedMicros += micros;
  };
  const count = () => Math.floor((time.now - time.pausedMicros) / TICK_MICROS);
  const duringSync = { pauseMicros: 0, cpuWaitMicros: 0 };
  const away: ((error: Error | null) => void)[] = [];
  const journal: string[] = [];
  const slow = (file: SegmentFile): SegmentFile =>
    new Proxy(file, {
      get(target, name) {
        if (name === 'sync') {
          return () => {
            journal.push('sync');
            time.now += time.syncMicros;
            time.cpuWaitMicros += duringSync.cpuWaitMicros;
            pause(duringSync.pauseMicros);
            target.sync();
          };
        }
        if (name === 'syncSoon') {
          return (done: (error: Error | null) => void) => {
            journal.push('sync away');
            away.push((error) => {
              if (error === null) target.sync();
              done(error);
            });
          };
        }
        const value = Reflect.get(target, name) as unknown;
        if (typeof value !== 'function') return value;
        if (name !== 'write') return value.bind(target);
        return (offset: number, bytes: Uint8Array) => {
          journal.push('write');
          target.write(offset, bytes);
        };
      },
    });
  const files = (right: LogFiles): LogFiles =>
    new Proxy(right, {
      get(target, name) {
        if (name === 'open') return (of: string) => slow(target.open(of));
        const value = Reflect.get(target, name) as unknown;
        return typeof value === 'function' ? value.bind(target) : value;
      },
    });
  const disk = new SimulatedDisk({ name: 'd', random: stream('1', 'disk'), files });
  const { log } = disk.open();
  let wakes = 0;
  const events: string[] = [];
  const probe = new ReplicaProbe({
    stats: new ReplicaStats(),
    report: (_, event) => events.push(event),
    ...{ appliedIndex: () => 0, logBytes: () => 0, snapshotBytes: () => 0 },
  });
  const thread = { tick: (): void => {} };
  const start = (onTick = (): void => {}) => {
    thread.tick = onTick;
    return () => {};
  };
  const commits = new DiskCommits({
    log,
    now: () => time.now,
    ticks: { count, start },
    onSync: (...times) => probe.synced(...times),
    cpuWaitMicros: () => time.cpuWaitMicros,
    wake: () => wakes++,
  });
  const write = (token: number): boolean => {
    log.append(Uint8Array.of(token), token);
    return commits.commit(token);
  };
  write(1);
  journal.length = 0;
  const end = (error: Error | null = null) => away.shift()?.(error);
  return {
    disk,
    log,
    commits,
    time,
    journal,
    write,
    end,
    pause,
    duringSync,
    wakes: () => wakes,
    events,
    thread,
  };
}

test('host: a turn syncs inline on a fast disk, but not after a slow sync', async (t) => {
  const { commits, time, journal, write, end, wakes } = stage();
  t.ok(write(2));
  t.same(journal, ['write', 'sync'], 'at once');
  time.syncMicros = 300 * MILLI;
  t.ok(write(3), 'the first slow sync cannot be predicted');
  t.equal(commits.syncMicros, 300 * MILLI);
  journal.length = 0;
  t.notOk(write(4));
  t.notOk(write(5));
  t.notOk(write(6));
  t.same(journal, ['write', 'sync away'], 'later writes wait for that sync');
  t.equal(commits.takeDurable(), undefined);
  time.now += 200 * MILLI;
  end();
  t.equal(wakes(), 1);
  t.equal(commits.takeDurable(), 4);
  t.same(journal.slice(2), ['write', 'sync away'], 'and is one batch');
  end();
  t.equal(commits.takeDurable(), 6);
});

test('host: an idle disk counts as slow until a later sync is fast', async (t) => {
  const { commits, time, write, end } = stage();
  time.syncMicros = 300 * MILLI;
  write(2);
  time.now += 60_000 * MILLI;
  time.syncMicros = 100;
  t.notOk(write(3), 'a leader would send no heartbeats during an inline sync');
  end();
  t.equal(commits.takeDurable(), 3);
  t.ok(commits.syncMicros <= 100, 'the old latency is forgotten');
  t.ok(write(4));
});

test('host: clients that shared a sync can send again before the next one', async (t) => {
  const { commits, time, journal, write, end, wakes } = stage();
  time.syncMicros = 300 * MILLI;
  write(2);
  for (const token of [3, 4, 5]) write(token);
  end();
  t.equal(commits.takeDurable(), 3);
  time.now += 80 * MILLI;
  end();
  t.equal(commits.takeDurable(), 5);
  journal.length = 0;
  const before = wakes();
  t.notOk(write(6));
  t.notOk(write(7));
  t.same(journal, [], 'an eighth of the last sync is left to them');
  time.now += 10 * MILLI;
  while (wakes() === before) await new Promise((resolve) => setImmediate(resolve));
  t.equal(commits.takeDurable(), undefined);
  t.same(journal, ['write', 'sync away']);
  end();
  t.equal(commits.takeDurable(), 7);
});

test('host: inline syncs resume once the disk has been fast for a while', async (t) => {
  const { time, journal, write, end, commits } = stage();
  time.syncMicros = 300 * MILLI;
  write(2);
  time.now += 2000 * MILLI;
  t.notOk(write(3));
  time.now += 100;
  end();
  t.equal(commits.takeDurable(), 3);
  time.now += 1000 * MILLI;
  time.syncMicros = 100;
  journal.length = 0;
  t.ok(write(4));
  t.same(journal, ['write', 'sync']);
});

test('host: pauses of the process do not count as disk latency, however many', async (t) => {
  const { commits, time, write, end, pause, duringSync } = stage();
  duringSync.pauseMicros = 3000 * MILLI;
  t.ok(write(2), 'the first pause interrupts a blocking sync');
  t.ok(commits.syncMicros <= 50 * MILLI);
  for (let token = 3; token < 20; token++) {
    t.notOk(write(token), 'the others interrupt background syncs');
    pause(3000 * MILLI);
    end();
    t.equal(commits.takeDurable(), token);
    t.ok(commits.syncMicros <= 50 * MILLI);
  }
  write(20);
  time.now += 700 * MILLI;
  end();
  t.equal(commits.syncMicros, 700 * MILLI, 'a slow sync still counts in full');
});

test('host: a failed background sync crashes the actor and is never retried', async (t) => {
  const { disk, log, commits, time, journal, write, end } = stage();
  time.syncMicros = 300 * MILLI;
  write(2);
  write(3);
  write(4);
  journal.length = 0;
  end(Object.assign(new Error('EIO: i/o error'), { code: 'EIO' }));
  t.throws(() => commits.takeDurable(), { code: 'STORAGE' });
  t.throws(() => write(5), { code: 'STORAGE' });
  t.same(journal, []);
  log.close();
  disk.crash('power');
});

test('host: a log closes only after its pending sync has finished', async (t) => {
  const { disk, log, commits, time, write, end } = stage();
  time.syncMicros = 300 * MILLI;
  write(2);
  write(3);
  write(4);
  let isIdle = false;
  const idle = commits.idle().then(() => {
    isIdle = true;
  });
  await Promise.resolve();
  t.notOk(isIdle);
  end();
  await idle;
  t.equal(commits.takeDurable(), 3);
  end();
  log.close();
  disk.crash('power');
  const records = [...disk.open().records()].map(([token]) => token);
  t.same(records, [1, 2, 3, 4]);
});

test('host: an in-memory log causes no waiting', async (t) => {
  const log = new MemoryLog();
  let now = 0;
  const commits = new DiskCommits({
    log,
    now: () => (now += 20 * MILLI),
    ticks: livenessTicks,
    wake: () => {},
  });
  for (const token of [1, 2, 3]) {
    log.append(Uint8Array.of(token), token);
    t.ok(commits.commit(token));
  }
});

test('host: a write that waited for a CPU is not logged as a slow disk', async (t) => {
  const { commits, time, write, end, duringSync, events, thread } = stage();
  time.syncMicros = 300 * MILLI;
  duringSync.cpuWaitMicros = 280 * MILLI;
  write(2);
  t.same(events.splice(0), ['cpu_starved'], 'the thread was in the run queue');
  write(3);
  time.now += 300 * MILLI;
  end();
  t.same(events.splice(0), ['cpu_starved'], 'the thread was busy during a background sync');
  commits.takeDurable();
  write(4);
  for (let count = 0; count < 12; count++) {
    time.now += TICK_MICROS;
    thread.tick();
  }
  end();
  t.same(events, ['slow_disk']);
});
