/** The actor module for a group replica in which each shard holds a Redis keyspace. */
import { EventSpeaker } from '../../actors/redis/event-speaker.js';
import { PipelineMachine } from '../../actors/redis/pipeline.js';
import { RedisMachine } from '../../actors/redis/redis-machine.js';
import { groupReplica } from '../shards/group-replica.js';
import { scriptEngine } from './script-engine.js';

export const actor = groupReplica(
  (shard, shards, events) => {
    const scripts = { engine: scriptEngine, shard, shards };
    const [low = 0, high = 0] = crypto.getRandomValues(new Uint32Array(2));
    return new PipelineMachine(new RedisMachine({ scripts, events, hashSeed: [low, high] }));
  },
  () => new EventSpeaker(),
);
