/** The order of an iterator's items, with sources that the simulator's clerks do not produce. */
import { test } from 'tap';
import { SourceIterator } from '../../../src/services/kv/source-iterator.js';
import { BaseClient } from '../../../src/store/clients/base-client.js';

class IdleClient extends BaseClient {
  requestWithin = () => ({ isOver: true });
  giveUp(): void {}
}

test('calls of next get the items in order, whenever the source reports them', async (t) => {
  const items: number[] = [];
  let notify = (): void => {};
  const iterator = new SourceIterator(new IdleClient(), undefined, (onReady) => {
    notify = onReady;
    const take = () => {
      const item = items.shift();
      // A source does this if a request that it makes during `take` ends at once.
      if (item !== undefined) onReady();
      return item;
    };
    return { take, close: () => {} };
  });
  const calls = [iterator.next(), iterator.next()];
  items.push(1, 2, 3);
  calls.push(iterator.next());
  notify();
  t.strictSame(
    (await Promise.all(calls)).map(({ value }) => value),
    [1, 2, 3],
  );
});
