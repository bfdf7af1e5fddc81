/** Compares the tables that hold large states with a `Map`, using very small blocks and parts. */
import { type ClosingIterator, closing } from '../../../../../actors/rsm/closing.js';
import { FrozenTable } from '../../../../../actors/rsm/frozen-table.js';
import { StepwiseMap } from '../../../../../actors/rsm/stepwise-map.js';
import { type Fuzzer, type Ground, type Move, sumOf } from '../fuzzer.js';

/** An entry from when its key comes until it goes. */
interface Cell {
  value: number;
}

interface Walk {
  readonly iterator: ClosingIterator<unknown>;
  readonly left: (readonly [cell: Cell, key: string, value: number])[];
}

export class TablesFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #keys: number;
  readonly #table: FrozenTable<number>;
  readonly #map: StepwiseMap<number>;
  readonly #model = new Map<string, Cell>();
  readonly #walks: Walk[] = [];
  #count = 0;
  /** The number of the latest key. */
  #at = 0;

  readonly moves: readonly Move[] = [
    [30, () => this.#each((key) => this.#set(key))],
    [30, () => this.#each((key) => this.#delete(key))],
    [6, () => this.#freeze()],
    [30, () => this.#walkOn()],
    [1, () => this.#giveUp()],
    [1, () => this.#clear()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    const size = ground.oneOf(2, 4, 8, 16);
    this.#keys = ground.oneOf(6, 30, 150);
    this.#table = new (ground.part(FrozenTable))(size);
    this.#map = new StepwiseMap(size);
  }

  check(): void {
    const { size } = this.#model;
    this.#ground.same([this.#table.size, this.#map.size], [size, size], 'the size');
  }

  finish(): void {
    const bytes = sumOf([...this.#model.keys()].map(({ length }) => 400 + length));
    this.#ground.same([this.#table.heapBytes, this.#map.heapBytes], [bytes, bytes], 'its memory');
    this.#freeze();
    while (this.#walks.length > 0) this.#walkOn();
  }

  #each(change: (key: string) => void): void {
    if (this.#ground.oneIn(2)) this.#at = this.#ground.random.below(this.#keys);
    this.#ground.some(8, () => {
      this.#at += this.#ground.oneOf(0, 1, 1, 1);
      const key = `k${this.#at % this.#keys}`;
      this.#look(key);
      change(key);
      this.#look(key);
    });
  }

  #look(key: string): void {
    const cell = this.#model.get(key);
    const isOpen = !!cell && !this.#walks.some(({ left }) => left.some(([it]) => it === cell));
    const found = [this.#table.get(key), this.#map.get(key), this.#table.isOpen(key)];
    this.#ground.same(found, [cell?.value, cell?.value, isOpen], key);
  }

  #set(key: string): void {
    const cell = this.#model.get(key) ?? { value: 0 };
    cell.value = ++this.#count;
    this.#model.set(key, cell);
    this.#table.set(key, cell.value);
    this.#map.set(key, cell.value);
  }

  #delete(key: string): void {
    const cell = this.#model.get(key);
    if (cell) cell.value = 0;
    const was = this.#model.delete(key);
    this.#ground.same([this.#table.delete(key), this.#map.delete(key)], [was, was], 'deleted');
  }

  #freeze(): void {
    if (this.#walks.length === 3) return;
    const left = [...this.#model].map(([key, cell]) => [cell, key, cell.value] as const);
    const iterator = closing(this.#table.freeze(), () => this.#ground.did('ends a walk'));
    this.#walks.push({ iterator, left });
  }

  #walkOn(): void {
    const walk = this.#ground.takeOne(this.#walks);
    if (walk === undefined) return;
    for (let count = this.#ground.oneOf(1, 3, 30); count > 0; count--) {
      const wanted = walk.left.shift()?.slice(1);
      this.#ground.same(walk.iterator.next().value, wanted, 'the next of a walk');
      if (wanted !== undefined) continue;
      this.#ground.owes('ends a walk');
      if (this.#ground.oneIn(2)) walk.iterator.return();
      return;
    }
    this.#walks.push(walk);
  }

  #giveUp(): void {
    if (this.#walks.pop()?.iterator.return() === undefined) return;
    this.#ground.owes('ends a walk');
  }

  #clear(): void {
    for (const it of [this.#model, this.#table, this.#map]) it.clear();
  }
}
