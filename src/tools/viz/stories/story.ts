/**
 * A story is a guided tour, written as data: a simulated run, the actions applied to it, and claims
 * about what happens. The visualizer checks the claims against the run and shows them next to the
 * text. A test checks them too, so a story that no longer matches its run fails.
 */
import type { MessageKind } from '../../../../actors/message-kinds.js';
import type { Micros } from '../../../../actors/ports.js';
import type { ShardValue } from '../../../../machines/shards/shard.js';
import type { SimAction } from '../../sim/index.js';
import type { Setup } from '../model/player.js';
import type { Role } from '../model/raft-node.js';

export type Claim =
  | { readonly type: 'leads'; readonly node: string; readonly term: number }
  /** Some node is the leader of term `termMin` or later. */
  | { readonly type: 'anyLeader'; readonly termMin: number }
  | { readonly type: 'noLeader' }
  | { readonly type: 'role'; readonly node: string; readonly role: Role; readonly term?: number }
  | { readonly type: 'follows'; readonly node: string; readonly leader: string }
  | { readonly type: 'down'; readonly node: string }
  /** The terms of the node's entries, from index 1 or from the end of its snapshot. */
  | { readonly type: 'log'; readonly node: string; readonly terms: readonly number[] }
  | { readonly type: 'committed'; readonly node: string; readonly index: number }
  /** The node's own commit index is below `index`. */
  | { readonly type: 'uncommitted'; readonly node: string; readonly index: number }
  | { readonly type: 'hasEntries'; readonly node: string; readonly indexMin: number }
  | { readonly type: 'snapshot'; readonly node: string; readonly indexMin: number }
  | {
      readonly type: 'members';
      readonly node: string;
      readonly voters: readonly string[];
      /** The old voters, during joint consensus. */
      readonly outgoing?: readonly string[];
    }
  /** The result of the latest request contains `text`. */
  | { readonly type: 'answered'; readonly text: string }
  /** A matching message was sent since this part of the story began. */
  | {
      readonly type: 'sent';
      readonly kind: MessageKind;
      readonly from: string;
      readonly to: string;
      /** The required outcome of the message. */
      readonly end?: 'delivered' | 'cut' | 'loss' | 'gone';
    }
  /** The state of a shard in a group. `absent` means that the group does not hold it. */
  | {
      readonly type: 'shard';
      readonly shard: number;
      readonly gid: number;
      readonly value: ShardValue;
    }
  | { readonly type: 'violation'; readonly invariants: readonly string[] }
  /** The number at `path` in the actor's context is at least `min`. `what` is the text shown. */
  | {
      readonly type: 'counts';
      readonly node: string;
      readonly path: readonly string[];
      readonly min: number;
      readonly what: string;
    };

/** Applies `act`, runs until all `until` claims hold, then runs for another `forMicros`. */
export interface Step {
  readonly act?: readonly SimAction[];
  readonly until?: readonly Claim[];
  readonly forMicros?: Micros;
}

/**
 * One part of a story. Each step starts immediately after the previous one, and the claims must
 * hold after the last. A part without steps runs until its claims hold.
 */
export interface StoryPart {
  /** The text shown to the user. */
  readonly say: string;
  readonly steps?: readonly Step[];
  /** The playback speed as a multiple of real time. Default 0.1. */
  readonly speed?: number;
  readonly claims: readonly Claim[];
}

export interface Story {
  readonly id: string;
  readonly title: string;
  /** The paper and section that the story illustrates. */
  readonly source: string;
  /** A one-sentence summary for the menu. */
  readonly about: string;
  readonly setup: Setup;
  /** The shard that is selected when the story opens. */
  readonly shard?: number;
  readonly parts: readonly StoryPart[];
}

/** A step fails if its `until` claims do not hold within this much simulated time. */
export const STEP_MICROS_MAX = 60_000_000;
