/** The actor module for a group replica in which each shard holds a Redis keyspace. */

import { randomInt } from 'node:crypto';
import { reportSteps } from '../../runtime/support/long-task.js';
import { contentReplica } from '../../store/replicas/thread/content-replica.js';
import { scriptEngine } from './script-engine.js';
import { EventPublisher } from './store/event-publisher.js';
import { RedisMachine } from './store/redis-machine.js';

export const actor = contentReplica(
  (shard, shards, events) => {
    const scripts = { engine: scriptEngine, shard, shards };
    const [low = 0, high = 0] = crypto.getRandomValues(new Uint32Array(2));
    return new RedisMachine({ scripts, events, progress: reportSteps, hashSeed: [low, high] });
  },
  () => new EventPublisher(randomInt(2 ** 48 - 1)),
);
