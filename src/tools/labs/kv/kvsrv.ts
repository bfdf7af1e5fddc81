/** The lab tests of the single server (lab 2 in 2024 and 2025) and its lock. */

import type { LabTest } from '../lab-test.js';
import { awaited, type Script, sleep } from '../script.js';
import type { LabClerk } from './clerk.js';
import { type GenericPlan, generic, oneKey } from './generic-2024.js';
import { kvTest } from './kv-bed.js';
import type { KvLab } from './kv-lab.js';
import { LabLock } from './lab-lock.js';

const GENERIC: GenericPlan = { clients: 1, millis: 1000, pauseMillis: 2 };

function of2024(name: string, unreliable: boolean, script: (lab: KvLab) => Script): LabTest {
  return kvTest({ lab: 'kvsrv', part: '2024', name }, { servers: 0, unreliable }, script);
}

function of2025(name: string, unreliable: boolean, script: (lab: KvLab) => Script): LabTest {
  return kvTest({ lab: 'kvsrv', part: '2025', name }, { servers: 0, unreliable }, script);
}

function* reliablePut(lab: KvLab): Script {
  const clerk = lab.clerk();
  lab.equal(yield* clerk.putIf('k', 'v', 0), 'ok', 'the first put');
  const got = yield* clerk.getVersioned('k');
  lab.equal(got?.value, 'v', 'the value');
  lab.equal(got?.version, 1, 'its version');
  lab.equal(yield* clerk.putIf('k', 'v', 0), 'version', 'a put at an old version');
  lab.equal(yield* clerk.putIf('y', 'v', 1), 'nokey', 'a put at a version of what is not there');
  lab.equal(yield* clerk.getVersioned('y'), undefined, 'what is not there');
  lab.checkHistories();
}

/** Differs from the labs: the check of ten clients on one key must reach a verdict. */
function* putConcurrent(lab: KvLab): Script {
  const clock = { isOver: false };
  const clients = Array.from({ length: 10 }, (_, client) => {
    return lab.go(putAtNewest(lab, lab.clerk(), client, clock));
  });
  yield* sleep(1000);
  clock.isOver = true;
  let puts = 0;
  for (const client of clients) puts += yield* awaited(client);
  const version = (yield* lab.clerk().getVersioned('k'))?.version ?? 0;
  lab.equal(version, puts, 'the version, for so many puts');
  lab.checkHistories();
}

function* putAtNewest(
  lab: KvLab,
  clerk: LabClerk,
  client: number,
  clock: { readonly isOver: boolean },
): Script<number> {
  let puts = 0;
  let version = 0;
  while (!clock.isOver) {
    const value = JSON.stringify({ id: client, version });
    const result = yield* clerk.putIf('k', value, version);
    lab.expect(result === 'ok' || result === 'version', `a put was answered '${result}'`);
    if (result === 'ok') puts++;
    version = (yield* clerk.getVersioned('k'))?.version ?? 0;
    yield* sleep(5);
  }
  return puts;
}

function* unreliableNet(lab: KvLab): Script {
  const clerk = lab.clerk();
  let maybes = 0;
  for (let attempt = 0; attempt < 100; attempt++) {
    let wasMaybe = false;
    for (let at = 0; ; at++) {
      const result = yield* clerk.putIf('k', String(at), attempt);
      if (result === 'maybe') {
        wasMaybe = true;
        maybes++;
        continue;
      }
      // With one client the first one took place, whatever is said of the later ones.
      lab.equal(result, wasMaybe || at > 0 ? 'version' : 'ok', `put ${attempt}, try ${at}`);
      break;
    }
    const got = yield* clerk.getVersioned('k');
    lab.equal(got?.version, attempt + 1, 'the version');
    lab.equal(got?.value, '0', 'the value of the first try');
  }
  lab.expect(maybes > 0, 'on this network some put must be answered maybe');
  lab.checkHistories();
}

/** Clients that hold the lock one at a time; another holder would be seen in `l0`. */
function lock(clients: number): (lab: KvLab) => Script {
  return function* (lab: KvLab): Script {
    const clock = { isOver: false };
    const running = Array.from({ length: clients }, (_, client) => {
      return lab.go(holdAndRelease(lab, lab.clerk(), String(client), clock));
    });
    yield* sleep(2000);
    clock.isOver = true;
    let rounds = 0;
    for (const client of running) rounds += yield* awaited(client);
    lab.expect(rounds > 0, 'no client ever held the lock');
    lab.checkHistories();
  };
}

function* holdAndRelease(
  lab: KvLab,
  clerk: LabClerk,
  id: string,
  clock: { readonly isOver: boolean },
): Script<number> {
  const held = new LabLock(clerk, 'l', lab.random);
  const wrote = (result: string): void => {
    lab.expect(result === 'ok' || result === 'maybe', `the holder's put was answered '${result}'`);
  };
  let rounds = 0;
  while (!clock.isOver) {
    yield* held.acquire();
    const before = yield* clerk.getVersioned('l0');
    lab.equal(before?.value ?? '', '', 'what another holder of the lock left');
    const version = before?.version ?? 0;
    wrote(yield* clerk.putIf('l0', id, version));
    yield* sleep(10);
    wrote(yield* clerk.putIf('l0', '', version + 1));
    yield* held.release();
    rounds++;
  }
  return rounds;
}

export const KVSRV: readonly LabTest[] = [
  of2024('Basic', false, (lab) => generic(lab, GENERIC)),
  of2024('Concurrent', false, (lab) => generic(lab, { ...GENERIC, clients: 5 })),
  of2024('Unreliable', true, (lab) => generic(lab, { ...GENERIC, clients: 5 })),
  of2024('UnreliableOneKey', true, oneKey),
  of2025('ReliablePut', false, reliablePut),
  of2025('PutConcurrentReliable', false, putConcurrent),
  of2025('UnreliableNet', true, unreliableNet),
  ...[false, true].flatMap((unreliable) => {
    const kind = unreliable ? 'Unreliable' : 'Reliable';
    const part = { lab: 'lock', part: '2025' };
    return [
      kvTest({ ...part, name: `OneClient${kind}` }, { servers: 0, unreliable }, lock(1)),
      kvTest({ ...part, name: `ManyClients${kind}` }, { servers: 0, unreliable }, lock(10)),
    ];
  }),
];
