import { readFile as readWithCallback } from 'node:fs';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { test } from 'tap';
import { BackgroundWork } from '../../../src/services/mapreduce/attempt/background-work.js';

test('mapreduce: endless background work delays one attempt, and is reported once', async (t) => {
  const told: string[] = [];
  let active = ['MessagePort', 'Timeout'];
  const backgroundWork = new BackgroundWork({ active: () => active, warn: (it) => told.push(it) });
  await backgroundWork.begin();
  await backgroundWork.ended(10);
  t.same(told, [], 'work that existed before is not awaited');
  active = [...active, 'Timeout', 'TCPSocketWrap'];
  await backgroundWork.ended(10);
  t.match(told, [/background work \(Timeout, TCPSocketWrap\); any pairs .* are lost/]);
  active = [...active, 'Timeout'];
  await backgroundWork.ended(10);
  t.equal(told.length, 1);
  t.throws(() => backgroundWork.calledLate('emit', 'map'), {
    message: /await the code that calls it/,
  });
  await t.rejects(
    backgroundWork.ended(10),
    { message: /await the code that calls it/ },
    'also if it was caught',
  );
  await backgroundWork.begin();
  await backgroundWork.ended(10);
});

test('mapreduce: an attempt waits for file requests that are no active resources', async (t) => {
  const path = join(t.testdir({ file: 'text' }), 'file');
  const requests: readonly ((path: string) => Promise<unknown>)[] = [
    readFile,
    promisify(readWithCallback),
    stat,
    (it) => writeFile(it, 'text'),
  ];
  const backgroundWork = new BackgroundWork({ active: () => [], warn: (it) => t.fail(it) });
  for (const request of requests) {
    await backgroundWork.begin();
    let count = 0;
    // Each turn of the event loop ends at most one of these.
    const work = async () => {
      for (; count < 5; count++) await request(path);
    };
    void work();
    await backgroundWork.ended(Infinity);
    t.equal(count, 5);
  }
});
