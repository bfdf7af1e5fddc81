import { hasUnreliableForm, runOneSeed } from './one-seed.js';

// `shards.extended.test.ts` runs the other tests of the lab.
runOneSeed(
  (it) => it.lab.startsWith('shard') && it.part.startsWith('2025') && !hasUnreliableForm(it),
);
