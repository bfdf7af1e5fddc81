import { test } from 'tap';
import { bulk } from '../../../src/services/redis/protocol/arguments.js';
import { VALUE_BYTES_MAX } from '../../../src/services/redis/protocol/limits.js';
import { HiddenGrowth } from '../../../src/services/redis/requests/hidden-growth.js';
import { commandOf } from '../../../src/services/redis/store/commands.js';

test("memory: growth beyond a command's arguments is counted until the replicas report it", (t) => {
  const growth = new HiddenGrowth();
  const add = (words: string): void => {
    const argv = words.split(' ').map(bulk);
    growth.add(commandOf(argv), argv, { meanBytes: 500 });
  };
  add('SET k value');
  add('SETRANGE');
  add('SETRANGE k -5 x');
  t.equal(growth.bytesAt(1000), 0);
  add('SETRANGE a 1000 x');
  add('SETRANGE a 900 x');
  t.equal(growth.bytesAt(1100), 1000, 'a key counts once');
  add('SETRANGE a 1200 x');
  add('COPY a b');
  add('CONCLAVE.SESSION s 1 COPY a c');
  t.equal(growth.bytesAt(1200), 1200 + 500 + 500);
  t.equal(growth.bytesAt(1250), 2200);
  add('SETRANGE a 1200 x');
  add('SETRANGE d 99999999 x');
  t.equal(growth.bytesAt(1300), 2200 + VALUE_BYTES_MAX, 'a value has a bound');
  t.equal(growth.bytesAt(1500), VALUE_BYTES_MAX);
  t.equal(growth.bytesAt(9000), 0);
  t.end();
});
