/**
 * Runs a script whose shard is on a nearly full disk. Only running the script shows whether it adds
 * data, so the leader first runs it as a read-only trial. If the trial is refused or only reads,
 * its result is the reply, and the script's arguments never reach the disk. If the script deletes
 * or publishes, it goes through the log.
 */
import type { FullDisk } from '../../../store/replicas/shortage.js';
import { DeferredReply } from '../clients/deferred-reply.js';
import { sendSingle } from '../requests/send-single.js';
import type { Store } from '../requests/store.js';
import type { StoreRequest } from '../requests/store-request.js';
import { NO_ROOM, NOT_A_REQUEST } from '../store/errors.js';
import { isError, type Reply } from '../store/reply.js';
import { type Command, decodeRequest, encodeTrialUnderShortage } from '../store/request.js';
import { CROSS_SLOT } from './placement.js';
import { fullDiskError } from './resource-checks.js';

/**
 * `peer` is undefined if only this server's own disk is full. `upload` sends a script with large
 * arguments through the log. It starts only if the trial does not produce the reply.
 */
export function runScriptOnFullDisk(
  store: Store,
  asked: StoreRequest,
  peer: FullDisk | undefined,
  upload: DeferredReply | undefined,
): DeferredReply {
  const { request, finish = (reply) => reply } = asked;
  // The request is already encoded if it carries this server's own shortage.
  const own = request instanceof Uint8Array ? decodeRequest(request) : undefined;
  const trial = encodeTrialUnderShortage((own ?? request) as Command, own?.shortage ?? 'disk');
  return new DeferredReply((done) => {
    const answer = (reply: Reply = CROSS_SLOT): void => done(withServerName(finish(reply), peer));
    const sendToLog = (): void => {
      if (upload === undefined) sendSingle(store, asked, 'once', request, answer);
      else upload.begin((reply) => done(withServerName(reply, peer)));
    };
    sendSingle(store, asked, 'read', trial, (outcome = CROSS_SLOT) => {
      const isLeaderOlder = isError(outcome) && outcome.error === NOT_A_REQUEST.error;
      if (outcome === null || isLeaderOlder) sendToLog();
      else answer(Array.isArray(outcome) ? outcome[0] : outcome);
    });
  });
}

function withServerName(reply: Reply, peer: FullDisk | undefined): Reply {
  if (peer === undefined || !isError(reply)) return reply;
  return { error: reply.error.replace(NO_ROOM.disk.error, () => fullDiskError(peer).error) };
}
