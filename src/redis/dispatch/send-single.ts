/** Sends a single command to the store, outside a `Run`. The client must be otherwise idle. */

import { refusal } from '../commands/arguments.js';
import { encodePipeline, ON_ALL_SHARDS, type Pipelined, repliesIn } from '../store/pipeline.js';
import { decodeReply, type Reply } from '../store/reply.js';
import type { AskKind, StoreLink } from './store-link.js';
import { StoreRequest } from './store-request.js';

export interface SingleRequest {
  /** The target shard, and the fallback to use if no single group owns all shards. */
  readonly asked: Pick<StoreRequest, 'shard' | 'fallback'>;
  readonly kind: AskKind;
  readonly request: Pipelined;
}

/** Calls `done` with undefined if the keys span several groups. Nothing was executed then. */
export function sendSingle(
  store: Pick<StoreLink, 'ask'>,
  { asked: { shard, fallback }, kind, request }: SingleRequest,
  done: (reply: Reply | undefined) => void,
): void {
  const pipeline = fallback === undefined ? [request] : [ON_ALL_SHARDS, request];
  store.ask(shard, kind, encodePipeline(pipeline), (answer) => {
    if ('error' in answer) {
      done(refusal(answer.error));
      return;
    }
    const [reply] = repliesIn(answer.result);
    if (reply !== undefined) done(decodeReply(reply));
    else if (fallback?.() instanceof StoreRequest) {
      sendSingle(store, { asked: { shard, fallback: undefined }, kind, request }, done);
    } else done(undefined);
  });
}
