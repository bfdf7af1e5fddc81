import { test } from 'tap';
import type { LeaderWork } from '../../../../actors/rsm/leader-work.js';
import {
  type Publisher,
  PublishingWork,
} from '../../../../src/store/replicas/thread/publishing-work.js';

/** Notes the names of what is called. */
function noting<T extends object>(calls: string[]): T {
  return new Proxy({} as T, {
    get: (_, name) => () => {
      calls.push(String(name));
    },
  });
}

const METHODS: Record<keyof LeaderWork, true> = {
  begin: true,
  readdress: true,
  elected: true,
  arrived: true,
  resigned: true,
  take: true,
  drive: true,
  needsDrive: true,
  settled: true,
};

test('shards: a publisher passes every call on to the wrapped work', (t) => {
  const calls: string[] = [];
  const work = new PublishingWork(noting<LeaderWork>(calls), noting<Publisher>([]));
  for (const name of Object.keys(METHODS)) {
    (work[name as keyof LeaderWork] as () => void).call(work);
  }
  t.same(calls, Object.keys(METHODS));
  t.end();
});
