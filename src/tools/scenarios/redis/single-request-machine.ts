/** A shard whose commands and queries are single requests instead of pipelines. */
import type { ApplyContext, ReadContext } from '../../../../actors/rsm/state-machine.js';
import { withLimits } from '../../../../machines/limits.js';
import { RedisMachine } from '../../../services/redis/store/redis-machine.js';
import { encodeReply } from '../../../services/redis/store/reply.js';

export class SingleRequestMachine extends RedisMachine {
  override apply(command: Uint8Array, context: ApplyContext): Uint8Array {
    return this.applyRequest(command, context);
  }

  override read(query: Uint8Array, context: ReadContext): Uint8Array | undefined {
    // The clients of this machine cannot read a value in chunks, so no value may count as large.
    const reply = withLimits(undefined, () => this.readRequest(query, context));
    return reply === undefined ? undefined : encodeReply(reply);
  }
}
