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
