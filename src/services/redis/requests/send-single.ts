/** Sends a single command to the store, outside a `Run`. The client must be otherwise idle. */

import type { Done, RequestKind } from '../../../../actors/rsm/requests.js';
import { refusal } from '../protocol/arguments.js';
import { encodePipeline, ON_ALL_SHARDS, type Pipelined, repliesIn } from '../store/pipeline.js';
import { decodeReply, type Reply } from '../store/reply.js';
import { errorOf, type Store } from './store.js';
import { StoreRequest, type StoreRequestOptions } from './store-request.js';

/** Calls `done` with undefined if the keys span several groups. Nothing was executed then. */
export function sendSingle(
  store: Store,
  { shard, fallback }: Pick<StoreRequestOptions, 'shard' | 'fallback'>,
  kind: RequestKind,
  request: Pipelined,
  done: (reply: Reply | undefined) => void,
): void {
  const pipeline = fallback === undefined ? [request] : [ON_ALL_SHARDS, request];
  const answered: Done = (outcome) => {
    if (!outcome.ok) {
      done(refusal(errorOf(store, kind, outcome)));
      return;
    }
    const [reply] = repliesIn(outcome.result);
    if (reply !== undefined) done(decodeReply(reply));
    else if (fallback?.() instanceof StoreRequest) {
      sendSingle(store, { shard }, kind, request, done);
    } else done(undefined);
  };
  store.client.ask(kind, encodePipeline(pipeline), answered, shard, store.timeout);
}
