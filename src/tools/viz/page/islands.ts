/** Draws the groups of a sharded store: a frame (island) per group, with a chip per shard. */

import { getOrAdd } from '../../../../actors/get-or-add.js';
import type {
  GroupOverview,
  ShardHolder,
  ShardsOverview,
} from '../../../../machines/shards/overview.js';
import { groupTitle } from '../model/groups.js';
import type { App } from './app.js';
import { type ChipPlace, layoutChips } from './chip-layout.js';
import { type ClusterLayout, ISLAND, type Island } from './cluster-layout.js';
import { asButton, s, set, setText } from './dom.js';
import { MEANINGS } from './store-picture.js';

/** The width that the enlarge button covers in the pane's corner. */
const CORNER = 40;
/** An island narrower than this shows only the configuration number. */
const ISLAND_FOR_WORDS = 190;
/** The widths of a group's title with its margins, and of one letter of the note next to it. */
const WIDTHS = { title: 80, letter: 6 } as const;

interface Frame {
  readonly frame: SVGGElement;
  readonly note: SVGTextElement;
  /** Counts the shards that have no chip. */
  readonly more: SVGTextElement;
}

export class Islands {
  readonly element = s('g', { class: 'islands' });
  /** The group titles, in a separate layer above the messages. */
  readonly titles = s('g', { class: 'islands titles' });
  readonly #moves = s('g', { class: 'moves', 'aria-hidden': 'true' });
  readonly #frames = new Map<string, Frame>();
  readonly #chips = new Map<string, SVGGElement>();
  #islands: readonly Island[] = [];
  #drawn: ShardsOverview | undefined;
  #selected = -1;

  arrange({ islands, width: room }: ClusterLayout): void {
    this.#islands = islands;
    this.#frames.clear();
    this.#chips.clear();
    this.#drawn = undefined;
    this.element.replaceChildren();
    this.titles.replaceChildren();
    this.#moves.replaceChildren();
    for (const island of islands) {
      const { x, y, width, height, prefix } = island;
      // The controller has no shards, so its island shows the configuration status there.
      const note =
        prefix === 'c'
          ? s('text', { x: x + width / 2, y: y + height - 18, class: 'note centred' })
          : s('text', { x: Math.min(x + width - 12, room - CORNER), y: y + 19, class: 'note' });
      const frame = s('g', { class: 'island' }, s('rect', { x, y, width, height, rx: 12 }));
      const title = s('text', { x: x + 12, y: y + 19, class: 'title' }, groupTitle(prefix));
      const more = s('text', { class: 'note centred' });
      this.titles.append(title, note, more);
      this.#frames.set(prefix, { frame, note, more });
      this.element.append(frame);
    }
    this.element.append(this.#moves);
  }

  draw(app: App): void {
    const { recording, position } = app.player;
    const overview = recording.shardsAt(position);
    const selected = app.selection.type === 'shard' ? app.selection.shard : -1;
    if (overview === this.#drawn && selected === this.#selected) return;
    this.#drawn = overview;
    this.#selected = selected;
    if (overview === undefined) return;
    const used = new Set<string>();
    const moves: string[] = [];
    for (const island of this.#islands) {
      const group = groupOf(overview, island);
      if (group === undefined) {
        // Other groups, such as MapReduce workers, have no shard information to show.
        if (island.prefix === 'c') this.#drawController(island, overview);
        continue;
      }
      this.#drawFrame(island, group, overview);
      for (const key of this.#drawChips(app, island, group, overview)) used.add(key);
    }
    for (const [key, chip] of this.#chips) {
      if (used.has(key)) continue;
      chip.remove();
      this.#chips.delete(key);
    }
    for (const { shard, holders } of overview.shards) {
      const path = moveOf(holders, (gid) => this.#chips.get(`${gid}.${shard}`));
      if (path !== undefined) moves.push(`<path d="${path}"/>`);
    }
    this.#moves.innerHTML = moves.join('');
  }

  #drawController({ prefix, width }: Island, { newest, complete }: ShardsOverview): void {
    const note = this.#frames.get(prefix)?.note;
    const state = complete === newest ? ' is in effect' : ' is pending';
    const more = width < ISLAND_FOR_WORDS ? '' : state;
    if (note !== undefined) setText(note, `configuration ${newest}${more}`);
  }

  #drawFrame({ prefix, width }: Island, group: GroupOverview, { newest }: ShardsOverview): void {
    const { frame, note } = this.#frames.get(prefix) as Frame;
    const isBehind = group.configuration < newest;
    set(frame, 'class', `island ${group.isMember ? 'member' : 'outside'}`);
    const words = isBehind ? `configuration ${group.configuration} of ${newest}` : '';
    const text = group.isMember || group.configuration > 0 ? words : 'not joined';
    setText(note, WIDTHS.title + text.length * WIDTHS.letter <= width ? text : '');
  }

  #drawChips(
    app: App,
    { x, y, width, height, prefix }: Island,
    { gid }: GroupOverview,
    { shards }: ShardsOverview,
  ): string[] {
    const here = shards.flatMap(({ shard, holders }) => {
      const holder = holders.find((it) => it.gid === gid);
      return holder === undefined ? [] : [{ shard, holder }];
    });
    const { places, more } = layoutChips(here.length, String(shards.length - 1).length, width);
    const top = y + height - ISLAND.foot + 1;
    const label = (this.#frames.get(prefix) as Frame).more;
    setText(label, more === undefined ? '' : `+${here.length - places.length}`);
    if (more !== undefined) {
      set(label, 'x', x + more.x + more.width / 2);
      set(label, 'y', top + more.y + 11);
    }
    // If some shards get no chip, keep the selected and the moving ones. The Shards tab lists all.
    const rank = ({ shard, holder }: (typeof here)[number]): number =>
      shard === this.#selected ? 0 : holder.value === 'serving' ? 2 : 1;
    const kept = here.toSorted((a, b) => rank(a) - rank(b)).slice(0, places.length);
    kept.sort((a, b) => a.shard - b.shard);
    return kept.map(({ shard, holder }, at) => {
      const key = `${gid}.${shard}`;
      const chip = getOrAdd(this.#chips, key, () => this.#newChip(app, gid, shard));
      const place = places[at] as ChipPlace;
      const corner = `${(x + place.x).toFixed(1)} ${(top + place.y).toFixed(1)}`;
      set(chip, 'transform', `translate(${corner})`);
      const [rect, text] = chip.children as unknown as [Element, Element];
      set(rect, 'width', place.width.toFixed(1));
      set(rect, 'height', place.height);
      set(text, 'x', (place.width / 2).toFixed(1));
      set(text, 'y', place.height / 2 + 4);
      set(chip, 'font-size', place.width < 18 ? 9.5 : 11.5);
      set(chip, 'class', `shard ${holder.value}${shard === this.#selected ? ' selected' : ''}`);
      set(chip, 'aria-label', `Shard ${shard} in group ${gid}: ${MEANINGS[holder.value]}`);
      return key;
    });
  }

  #newChip(app: App, gid: number, shard: number): SVGGElement {
    const button = asButton(() => app.select({ type: 'shard', shard }));
    const attributes = { ...button, 'data-shard': shard, 'data-gid': gid };
    const chip = s('g', attributes, s('rect', { rx: 4 }), s('text', {}, `${shard}`));
    return this.element.appendChild(chip);
  }
}

function groupOf({ groups }: ShardsOverview, { names }: Island): GroupOverview | undefined {
  return groups.find(({ servers }) => servers.some((name) => names.includes(name)));
}

/** Returns the path of the arrow from a moving shard's old group to its new one. */
function moveOf(
  holders: readonly ShardHolder[],
  elementOf: (gid: number) => SVGGElement | undefined,
): string | undefined {
  const taker = holders.find(({ value }) => value === 'pulling' || value === 'installing');
  const [from, to] = [elementOf(taker?.context.peer ?? 0), elementOf(taker?.gid ?? 0)];
  if (from === undefined || to === undefined) return undefined;
  const [a, b] = [placeOf(from), placeOf(to)];
  if (a.y + 2 * a.height < b.y) {
    const [start, half] = [a.y + a.height, (b.y - a.y) / 2];
    return `M${a.x} ${start}C${a.x} ${start + half} ${b.x} ${b.y - half} ${b.x} ${b.y}`;
  }
  const top = Math.min(a.y, b.y) - Math.max(24, Math.abs(a.x - b.x) / 8);
  return `M${a.x} ${a.y}C${a.x} ${top} ${b.x} ${top} ${b.x} ${b.y}`;
}

/** Returns the midpoint of a chip's top edge, and the chip's height. */
function placeOf(element: SVGGElement): { x: number; y: number; height: number } {
  const [, x = 0, y = 0] = (
    /\(([\d.]+) ([\d.]+)\)/.exec(element.getAttribute('transform') ?? '') ?? []
  ).map(Number);
  const { width, height } = element.firstElementChild as SVGRectElement;
  return { x: x + width.baseVal.value / 2, y, height: height.baseVal.value };
}
