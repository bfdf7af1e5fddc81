import { hasUnreliableForm, runOneSeed } from './one-seed.js';

runOneSeed(
  (it) => it.lab.startsWith('shard') && (!it.part.startsWith('2025') || hasUnreliableForm(it)),
);
