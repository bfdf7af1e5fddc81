import { runOneSeed } from './one-seed.js';

runOneSeed(({ lab, part }) => !/^(raft|shard)/.test(lab) && part.startsWith('2024'));
