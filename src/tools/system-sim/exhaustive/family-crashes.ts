/** Applies the crash and the restart of a family to all of its members. See `state.ts`. */
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { SystemActor } from '../../../services/system/define.js';
import { hasRestartSteps } from '../families.js';
import type { Move, MoveParts, Moves } from './moves.js';
import type { Node, NodeParts } from './nodes.js';
import type { State, TraceEntry } from './state.js';

export class FamilyCrashes {
  readonly #parts: MoveParts;
  readonly #moves: Moves;
  /** For each new mode of a family, the known results for its members' nodes. */
  readonly #results = new Map<Node['mode'], Map<Node, Node>>();

  constructor(parts: MoveParts, moves: Moves) {
    this.#parts = parts;
    this.#moves = moves;
  }

  /** Call this after a move of a family or a member, whose new node is already in the state. */
  spread({ actor }: Move, state: State, trace?: TraceEntry[]): void {
    const { roster, budget } = this.#parts.attempt;
    const { nodes } = state;
    const family = roster.ownerOf(actor);
    const { mode } = nodes[actor] as Node;
    // Each move of the family itself is a crash or a restart. A member can only begin a crash.
    if (actor !== family && mode === nodes[family]?.mode) return;
    const results = getOrAdd(this.#results, mode, () => new Map());
    for (const [other, before] of nodes.entries()) {
      if (other === actor || roster.ownerOf(other) !== family) continue;
      budget.spend('move');
      const node = getOrAdd(results, before, () => this.#parts.nodes.of(this.#in(mode, before)));
      const start = mode === 'up' ? this.#quietStartOf(node, state.memory) : undefined;
      nodes[other] = start?.node ?? node;
      if (start !== undefined) trace?.push({ transition: start });
    }
  }

  /** Returns a member's parts after its family has entered the mode. `up` is a restart. */
  #in(mode: Node['mode'], node: Node): NodeParts {
    const { attempt, nodes, steps } = this.#parts;
    if (mode === 'crashing') return { ...node, mode };
    if (mode !== 'up') return nodes.afterCrash(node, mode);
    const down = node.mode === 'down' ? node : nodes.afterCrash(node, 'down');
    const { local } = node;
    if (attempt.specs[local.actor]?.persist && !local.isAbsent) {
      return { ...down, mode, isStored: true };
    }
    return nodes.withLocal({ ...down, mode }, steps.absent(local.actor, local));
  }

  /** Returns the start of a stored member, if nothing can tell when it happens (reduction 11). */
  #quietStartOf(node: Node, memory: number): Move | undefined {
    if (!node.isStored) return undefined;
    const { specs, model } = this.#parts.attempt;
    const { free, counted } = this.#moves.of(node, memory);
    const [start, ...others] = [...free, ...counted].filter((it) => it.action.kind === 'start');
    if (start?.node === undefined || others.length > 0) return undefined;
    const spec = specs[start.actor] as SystemActor;
    if (!hasRestartSteps(spec, node.local.state.timers.size)) return start;
    const hasOutputs = start.sends.length > 0 || start.outcome?.calls.length !== 0;
    return model.readsDown || hasOutputs || start.node.local !== node.local ? undefined : start;
  }
}
