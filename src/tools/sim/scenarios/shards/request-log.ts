/** Follows the user's latest request from group to group, by reading the client's messages. */
import type { Client } from '../../../../../actors/client/client.js';
import type { Call } from '../../../../../actors/client/host.js';
import { answerIn, decodeQueries, readEntry } from '../../../../../actors/rsm/wire.js';
import {
  decodeGroupCommand,
  decodeGroupQuery,
  elsewhereIn,
} from '../../../../../actors/shards/group-commands.js';
import { NO_GROUP, type Shard } from '../../../../../machines/shards/configuration.js';
import type { Hop, RequestPicture } from '../../pictures.js';
import { interceptCalls, type MakeClient } from '../sim-client.js';

export class RequestLog {
  latest: RequestPicture | undefined;
  #shard: Shard | undefined;
  #count = 0;
  #client: Client | undefined;

  get clientConfiguration(): number {
    return this.#client?.configuration?.number ?? 0;
  }

  /** Returns a factory whose client this log follows. */
  watch(makeClient: MakeClient): MakeClient {
    return (settings, host) => {
      const watched = interceptCalls(host, (call) => this.#follow(call));
      this.#client = makeClient(settings, watched);
      return this.#client;
    };
  }

  /** Starts to follow a request. Returns a function that records its result. */
  begin(text: string, shard: Shard): (result: string) => void {
    const number = ++this.#count;
    this.latest = { text, hops: [], result: undefined };
    this.#shard = shard;
    return (result) => {
      if (number === this.#count && this.latest) this.latest = { ...this.latest, result };
    };
  }

  #follow(call: Call): Partial<Call> {
    const gid = Number(/^g(\d+)n/.exec(call.to)?.[1] ?? NO_GROUP);
    const number = this.#count;
    /** The position of the request's shard among the batches of the message, or -1. */
    let at = -1;
    const note = (outcome: Hop['outcome']): void => {
      if (at >= 0 && number === this.#count) this.#note({ gid, outcome });
    };
    return {
      encode: () => {
        const payload = call.encode();
        at = gid === NO_GROUP ? 0 : shardsIn(call.kind, payload).indexOf(this.#shard ?? -1);
        note('sent');
        return payload;
      },
      answered: (from, payload) => {
        note(gid === NO_GROUP ? 'served' : outcomeOf(payload, at));
        call.answered(from, payload);
      },
      noReply: () => {
        note('noReply');
        call.noReply();
      },
    };
  }

  /** A retry in the same group updates that group's hop. */
  #note(hop: Hop): void {
    if (this.latest === undefined || this.latest.result !== undefined) return;
    const { hops } = this.latest;
    const known = hops.find(({ gid }) => gid === hop.gid);
    const isRetry = known !== undefined && known === hops.at(-1);
    if (isRetry && hop.outcome === 'sent') return;
    // A client that gets no reply also asks the controller, which says nothing about the request.
    if (hop.gid === NO_GROUP && hops.some(({ outcome }) => outcome === 'noReply')) return;
    const others = hops.filter((it) => it !== known);
    this.latest = { ...this.latest, hops: [...others, hop] };
  }
}

/** A message to a group has one batch for each shard. A probe for the leader has none. */
function shardsIn(kind: Call['kind'], payload: Uint8Array): readonly (Shard | undefined)[] {
  const shardOf = (batch: object) => (batch as { shard?: Shard }).shard;
  if (kind === 'rsmRead') return decodeQueries(payload).map(decodeGroupQuery).map(shardOf);
  const shards: (Shard | undefined)[] = [];
  readEntry(payload, {
    begin: () => {},
    open: () => {},
    batch: () => true,
    command: (_, command) => shards.push(shardOf(decodeGroupCommand(command))),
  });
  return shards;
}

function outcomeOf(payload: Uint8Array, at: number): Hop['outcome'] {
  const outer = answerIn(payload);
  const batch = outer?.status === 'done' ? outer.results[at] : undefined;
  const answer = batch && answerIn(batch);
  if (answer?.status === 'done') return 'served';
  if (answer?.status !== 'misrouted') return 'noReply';
  return elsewhereIn(answer.leader)?.isNew === false ? 'notReady' : 'redirected';
}
