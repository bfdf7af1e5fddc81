/** Checks which node a client sends to, and when it backs off (thesis §6.2). */
import { type Ground, MILLI } from './fuzzer.js';

export const PAUSES = { pauseMicrosMin: 10 * MILLI, pauseMicrosMax: 70 * MILLI };

export class RouteRules {
  readonly #ground: Ground;
  nodes: readonly string[] = [];
  target = '';
  isPausing = false;
  /** The last of the list whose turn it was. */
  #turn = '';
  #misses = 0;

  constructor(ground: Ground) {
    this.#ground = ground;
  }

  moved(nodes: readonly string[]): void {
    if (`${nodes}` === `${this.nodes}`) return;
    this.nodes = nodes;
    this.#turnTo(nodes.find((it) => it === this.target) ?? (nodes[0] as string));
  }

  answered(from: string): void {
    this.#misses = 0;
    this.isPausing = false;
    if (this.nodes.includes(from)) this.#turnTo(from);
  }

  /** `named`: the leader, as the node says who has refused; undefined: the node was silent. */
  failed(node: string, named?: string | null): void {
    const { nodes } = this;
    if (node !== this.target) return;
    if (named !== undefined || nodes.includes(node)) this.#miss();
    const [, server] = node.split('@');
    const leader = named && server && !named.includes('@') ? `${named}@${server}` : named;
    const inTurn = [...nodes, ...nodes].slice(nodes.indexOf(this.#turn) + 1);
    if (leader && leader !== node) this.target = leader;
    else this.#turnTo(inTurn.find((it) => it !== node) ?? node);
  }

  /** After each round in vain it pauses, twice as long as before. */
  #miss(): void {
    const rounds = ++this.#misses / this.nodes.length;
    if (this.isPausing || !Number.isInteger(rounds)) return;
    this.isPausing = true;
    const { pauseMicrosMin, pauseMicrosMax } = PAUSES;
    this.#ground.owes('pauses', Math.min(pauseMicrosMax, pauseMicrosMin * 2 ** (rounds - 1)));
  }

  #turnTo(node: string): void {
    this.target = node;
    this.#turn = node;
  }
}
