/** A shard whose commands and queries are single requests instead of pipelines. */
import type { ApplyContext, ReadContext } from '../../../../actors/rsm/state-machine.js';
import { withLimits } from '../../../../machines/limits.js';
import { repliesIn } from '../../../services/redis/store/pipeline.js';
import { RedisMachine } from '../../../services/redis/store/redis-machine.js';
import { encodeReply } from '../../../services/redis/store/reply.js';

export class SingleRequestMachine extends RedisMachine {
  override apply(command: Uint8Array, context: ApplyContext): Uint8Array {
    return this.applyRequest(command, context);
  }

  override upgradeCommands(clusterVersion: number): readonly Uint8Array[] {
    // A pipeline of requests has the same framing as its replies.
    return super.upgradeCommands(clusterVersion).flatMap(repliesIn);
  }

  override read(query: Uint8Array, context: ReadContext): Uint8Array | undefined {
    // The clients of this machine cannot read a value in chunks, so no value may count as large.
    const reply = withLimits(undefined, () => this.readRequest(query, context));
    return reply === undefined ? undefined : encodeReply(reply);
  }
}
