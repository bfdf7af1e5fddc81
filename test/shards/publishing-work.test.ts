import { test } from 'tap';
import type { LeaderWork } from '../../actors/rsm/leader-work.js';
import { PublishingWork, type Speaker } from '../../src/store/replicas/thread/publishing-work.js';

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
  isPressing: true,
  settled: true,
};

test('shards: who speaks beside a leader keeps nothing from its work', (t) => {
  const calls: string[] = [];
  const work = new PublishingWork(noting<LeaderWork>(calls), noting<Speaker>([]));
  for (const name of Object.keys(METHODS)) {
    (work[name as keyof LeaderWork] as () => void).call(work);
  }
  t.same(calls, Object.keys(METHODS));
  t.end();
});
