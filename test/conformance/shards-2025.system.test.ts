import { runOneSeed } from './one-seed.js';

runOneSeed(({ lab, part }) => lab.startsWith('shard') && part.startsWith('2025'));
