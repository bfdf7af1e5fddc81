/** Reports the start and the end of each shard move into a group, from a replica's thread. */
import type { ShardSlot } from '../../../../actors/shards/shard-slot.js';
import { performance } from '../../../runtime/support/timers.js';
import { durationText } from '../../telemetry/events.js';
import type { Report } from '../../telemetry/replica-probe.js';

export class ShardMoveWatch {
  readonly #report: Report;
  /** The shards that are being copied, with the number of the configuration that moves them. */
  readonly #moves = new Map<number, { readonly number: number; readonly sinceMs: number }>();

  constructor(report: Report) {
    this.#report = report;
  }

  /** Called after each step of a move. Steps that the replica only replays are not reported. */
  stepped(slots: readonly ShardSlot[], isReplayed: boolean): void {
    for (const [shard, { state, serving }] of slots.entries()) {
      const { number, peer: from } = state.context;
      const move = this.#moves.get(shard);
      if (state.value === 'pulling' || state.value === 'installing') {
        if (move?.number === number) continue;
        this.#moves.set(shard, { number, sinceMs: performance.now() });
        if (isReplayed) continue;
        const fields = { shard, from, configuration: number };
        const message = `copying shard ${shard} from group ${from}`;
        this.#report('info', 'shard_move_started', message, fields);
      } else if (move !== undefined) {
        this.#moves.delete(shard);
        if (isReplayed || move.number !== number || serving === undefined) continue;
        const durationMs = Math.round(performance.now() - move.sinceMs);
        const fields = { shard, from, configuration: number, durationMs };
        const message = `received shard ${shard} from group ${from} in ${durationText(durationMs)}`;
        this.#report('info', 'shard_moved', message, fields);
      }
    }
  }
}
