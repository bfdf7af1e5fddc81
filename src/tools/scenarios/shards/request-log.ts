/** Follows the user's latest request from group to group, by watching the client's batches. */
import type { Client } from '../../../../actors/client/client.js';
import type { Message } from '../../../../actors/client/group.js';
import type { Call } from '../../../../actors/client/host.js';
import { UNSHARDED } from '../../../../actors/client/request.js';
import type { Batch } from '../../../../actors/client/shard-queue.js';
import { NO_GROUP, type Shard } from '../../../../machines/shards/configuration.js';
import type { Hop, RequestPicture } from '../../sim/pictures.js';
import { interceptCalls, type MakeClient } from '../sim-client.js';

interface LoggedRequest {
  readonly text: string;
  readonly shard: Shard;
  hops: readonly Hop[];
  result: string | undefined;
}

export class RequestLog {
  #latest: LoggedRequest | undefined;
  #client: Client | undefined;
  /** The client's queue for the shard of the latest request. */
  #queue: Batch['queue'] | undefined;

  get latest(): RequestPicture | undefined {
    return this.#latest && { ...this.#latest };
  }

  /** The group that has served the latest request, if the client's configuration names another. */
  get learnedOwner(): number | undefined {
    const { shard = 0, hops = [] } = this.#latest ?? {};
    const gid = hops.findLast((it) => it.gid !== NO_GROUP && it.outcome === 'served')?.gid;
    // A newer configuration replaces the owner that the client has learned.
    if (gid !== this.#queue?.gid) return undefined;
    return gid === this.#client?.configuration?.owners[shard] ? undefined : gid;
  }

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
    const request: LoggedRequest = { text, shard, hops: [], result: undefined };
    this.#latest = request;
    return (result) => {
      request.result = result;
    };
  }

  #follow(call: Call & Partial<Message>): Partial<Call> {
    const request = this.#latest;
    if (request === undefined || request.result !== undefined) return {};
    // A probe for the leader has no batches. The controller's batches belong to no shard.
    const batch = call.batches?.find(({ queue }) =>
      [request.shard, UNSHARDED].includes(queue.shard),
    );
    if (batch === undefined) return {};
    const gid = batch.queue.shard === UNSHARDED ? NO_GROUP : batch.queue.gid;
    if (gid !== NO_GROUP) this.#queue = batch.queue;
    noteSent(request, gid);
    const end = (handle: () => void): void => {
      const wasWaiting = request.result === undefined;
      handle();
      if (!wasWaiting) return;
      const hop = { gid, outcome: outcomeOf(batch, gid) };
      // The batch may have had only earlier requests for the same shard.
      if (gid !== NO_GROUP && hop.outcome === 'served' && request.result === undefined) return;
      request.hops = request.hops.map((it) => (it.gid === gid ? hop : it));
    };
    return {
      answered: (from, payload) => end(() => call.answered(from, payload)),
      noReply: () => end(() => call.noReply()),
    };
  }
}

/** Each group has one hop. A retry in the same group keeps the outcome of the previous try. */
function noteSent(request: LoggedRequest, gid: number): void {
  const { hops } = request;
  const [last, previous] = hops.toReversed();
  // While the client waits for the controller, it also retries at the previous group.
  if (gid === last?.gid || (last?.gid === NO_GROUP && gid === previous?.gid)) return;
  // Omit repeated queries to the controller, and those that only a missing reply has caused.
  const isNoise = (it: Hop) => it.gid === NO_GROUP || it.outcome === 'noReply';
  if (gid === NO_GROUP && hops.some(isNoise)) return;
  request.hops = [...hops.filter((it) => it.gid !== gid), { gid, outcome: 'sent' }];
}

/** Reads the outcome from the client's state, after the client has handled the reply of `gid`. */
function outcomeOf({ kind, requests, queue }: Batch, gid: number): Hop['outcome'] {
  if (kind !== 'open' && requests.every(({ isOver }) => isOver)) return 'served';
  // Only a group's refusal makes a queue back off.
  if (!queue.isBackingOff) return 'noReply';
  // The old owner names the new one, at which the shard is then due. The new owner names the old.
  return queue.isLost || (queue.gid !== gid && queue.dueUntil > 0) ? 'redirected' : 'notReady';
}
