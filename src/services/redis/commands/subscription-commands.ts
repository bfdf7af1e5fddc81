/** The pub/sub commands. */
import { bytesOf, stringOf } from '../../../../actors/codec/byte-strings.js';
import type { Topic } from '../clients/client-state.js';
import type { SubscriberCounts } from '../cluster/other-ports.js';
import type {
  LocalCall,
  LocalCommand,
  LocalCommands,
  PlainCommand,
} from '../dispatch/local-command.js';
import { bulk, bySubcommand } from '../protocol/arguments.js';
import { matches } from '../store/glob.js';
import type { Reply } from '../store/reply.js';

/** Builds a subscribe command, which pushes one confirmation per name. */
function subscribe(topic: Topic, name: string): PlainCommand {
  return ({ argv, client, services }) => {
    const subscriber = services.clients.get(client.id);
    // The client may have disconnected while its transaction was executing.
    if (subscriber === undefined) return null;
    const pushes = argv.slice(1).map((word): readonly Reply[] => {
      services.subscriptions.add(subscriber, topic, word);
      return [bulk(name), word, client.subscribed?.countOf(topic) ?? 0];
    });
    return { pushes };
  };
}

/** Builds an unsubscribe command. Without arguments it ends all subscriptions of that kind. */
function unsubscribe(topic: Topic, name: string): PlainCommand {
  return ({ argv, client, services }) => {
    const subscriber = services.clients.get(client.id);
    if (subscriber === undefined) return null;
    const all = [...(client.subscribed?.names[topic] ?? [])];
    const given = argv.length > 1 ? argv.slice(1).map(stringOf) : all;
    const pushes = given.map((text): readonly Reply[] => {
      services.subscriptions.remove(subscriber, topic, text);
      return [bulk(name), bytesOf(text), client.subscribed?.countOf(topic) ?? 0];
    });
    if (pushes.length > 0) return { pushes };
    return { pushes: [[bulk(name), null, client.subscribed?.countOf(topic) ?? 0]] };
  };
}

/** Builds a publish command. It reaches all servers, but counts only local receivers. */
function publish(isOfShard: boolean): PlainCommand {
  return ({ argv, services }) => {
    const [, channel, message] = argv as readonly [Uint8Array, Uint8Array, Uint8Array];
    return services.publish({ channel, message, isOfShard });
  };
}

type Counted = (counts: SubscriberCounts, call: LocalCall) => Reply;

/** Builds a `PUBSUB` query over all servers. With `isOfNames`, the arguments select the names. */
function counting(topic: Topic, finish: Counted, isOfNames = false): LocalCommand {
  return (call) => {
    const names = isOfNames ? call.argv.slice(2).map(stringOf) : undefined;
    const counts = call.services.countSubscribers(topic, names);
    if (counts instanceof Promise) return counts.then((it) => finish(it, call));
    return finish(counts, call);
  };
}

const names: Counted = (counts, { argv: [, , pattern] }) => {
  const all = [...counts.keys()].map(bytesOf);
  return pattern === undefined ? all : all.filter((name) => matches(pattern, name));
};

/** A name that is given twice appears twice in the reply. */
const numbers: Counted = (counts, { argv }) => {
  return argv.slice(2).flatMap((name) => [name, counts.get(stringOf(name)) ?? 0]);
};

export const SUBSCRIPTION_COMMANDS = {
  subscribe: subscribe('channel', 'subscribe'),
  psubscribe: subscribe('pattern', 'psubscribe'),
  ssubscribe: subscribe('shard', 'ssubscribe'),
  unsubscribe: unsubscribe('channel', 'unsubscribe'),
  punsubscribe: unsubscribe('pattern', 'punsubscribe'),
  sunsubscribe: unsubscribe('shard', 'sunsubscribe'),
  publish: publish(false),
  spublish: publish(true),
  pubsub: bySubcommand({
    channels: counting('channel', names),
    numpat: counting('pattern', ({ size }) => size),
    numsub: counting('channel', numbers, true),
    shardchannels: counting('shard', names),
    shardnumsub: counting('shard', numbers, true),
  }),
} satisfies LocalCommands;
