/** Runs the component fuzzers of the quick suite with many more seeds. */
import './actors/rsm/sessions.test.js';
import './actors/shards/shard-copy.test.js';
import './machines/shards/move.test.js';
import './runtime/storage/journal.test.js';

// The imports only register their tests, and `checkSeeds` reads this variable when a test runs.
process.env['SEEDS'] ??= '1000';
