/**
 * Reduces a chart to its overview: the states, one arrow for each reason to change state, and the
 * events that change no state. The result is plain data without positions.
 *
 * A machine controls its overview with metadata:
 * - `labels: 'descriptions'` on the root draws a description instead of the event and the guard.
 * - `details: 'onRequest'` on the root simplifies the first drawing; see `plain-overview.ts`.
 * - `collapsed: true` on a state hides the state's children.
 * - `from: [key, …]` on a parent's transition lists the children in which its guard can be true.
 * - `secondary: true` on a transition adds it to another arrow between the same states, if any.
 */

import {
  behaviourLines,
  causeText,
  noteLines,
  transitionLabel,
  wrap,
} from '../../runtime/chart-model/labels.js';
import {
  type ChartModel,
  type StateModel,
  type StateType,
  statesOf,
  type TransitionModel,
  targetsOf,
} from '../../runtime/chart-model/model.js';
import { isInside } from '../../runtime/chart-model/paths.js';
import { checkCallOptions, ValueRule } from '../../runtime/support/misspelt.js';

/**
 * The states and arrows of a chart's overview. Parents come before their children in `states`.
 *
 * @example
 * const overview: Overview = overviewOf(model);
 * for (const { from, to, phrase } of overview.arrows) console.log(from, to, phrase);
 */
export interface Overview extends EventList {
  readonly name: string;
  readonly description: string;
  /** The root's behaviour and transitions, one per line. */
  readonly details: readonly string[];
  readonly states: readonly OverviewState[];
  readonly arrows: readonly OverviewArrow[];
}

/** The transitions of a state, or of the root, that change no state and so have no arrow. */
interface EventList {
  readonly events?: readonly OverviewTransition[];
  /** True if the drawing lists all the events, however many there are. */
  readonly isUnfolded?: boolean;
}

export interface OverviewState extends EventList {
  readonly path: string;
  readonly key: string;
  /** The path of the parent. It is '' for a child of the root. */
  readonly parent: string;
  readonly type: StateType;
  readonly description: string;
  /** True if the state has children that the overview hides. */
  readonly isCollapsed: boolean;
  /** True if the drawing does not mark the state as collapsed. */
  readonly isUnmarked?: boolean;
  readonly isInitial: boolean;
  /** True if the parent is a parallel state. */
  readonly isRegion: boolean;
  /** The lines drawn under the name: invoked actors, or the kind of history. */
  readonly notes: readonly string[];
  /** The state's behaviour and every transition that can fire in it, one per line. */
  readonly details: readonly string[];
}

export interface OverviewArrow {
  /** Built from the ends and the phrase, so it does not depend on other arrows. */
  readonly id: string;
  readonly from: string;
  readonly to: string;
  readonly phrase: string;
  /** The ancestor of `from` that declares the transitions, if the line starts at its border. */
  readonly inheritedFrom?: string;
  /** Empty for the arrow from a history state to its default target. */
  readonly transitions: readonly OverviewTransition[];
}

export interface OverviewTransition {
  /** The path of the state that declares the transition. */
  readonly source: string;
  /** The position in the source state's `transitions`. */
  readonly index?: number;
  /** The event type. Undefined for an eventless transition. */
  readonly event: string | undefined;
  readonly guard: string | undefined;
  readonly actions: readonly string[];
  /** The label: the event, the guard and the description, or only the description. */
  readonly phrase: string;
  /** `event [guard] / actions`. */
  readonly line: string;
}

export interface OverviewOptions {
  /** The paths of collapsed states to expand, or true for all of them. */
  readonly expand?: boolean | readonly string[];
  /** The paths of states whose children are hidden, even if `expand` includes them. */
  readonly collapse?: readonly string[];
  /** The paths of states whose events are all listed, or true for all states. The root is ''. */
  readonly unfold?: boolean | readonly string[];
}

const PATHS = new ValueRule('a list of paths', Array.isArray);
const SELECTION = new ValueRule('a boolean or a list of paths', (it) => {
  return typeof it === 'boolean' || Array.isArray(it);
});
const OPTION_RULES = { expand: SELECTION, collapse: PATHS, unfold: SELECTION };

/** One transition between two visible states. */
interface Link {
  readonly from: string;
  readonly to: string;
  readonly owner: StateModel;
  readonly transition: TransitionModel;
}

/**
 * Returns the overview of a chart: its states and the transitions that change state.
 *
 * @example
 * const overview = overviewOf(model, { expand: true });
 * console.log(overview.states.map(({ path }) => path));
 */
export function overviewOf({ name, root }: ChartModel, options: OverviewOptions = {}): Overview {
  checkCallOptions('overviewOf', options, OPTION_RULES);
  const tree = new VisibleTree(root, options);
  const summaryOf = summarizer(root);
  const links = statesOf(root).flatMap((owner) => {
    return owner.transitions.flatMap((transition) => tree.linksOf(owner, transition));
  });
  const linked = new Set(links.map(({ transition }) => transition));
  const eventsOf = (state: StateModel): EventList => ({
    events: state.transitions.filter((it) => !linked.has(it)).map((it) => summaryOf(state, it)),
    isUnfolded: selects(options.unfold, state.path),
  });
  const defaults = tree.visible.flatMap(({ path: from, history }) =>
    (history?.targets ?? []).map((target): OverviewArrow => {
      const to = tree.shownAs(target).path;
      return { id: `${from}>${to}:default`, from, to, phrase: 'default', transitions: [] };
    }),
  );
  return {
    name,
    description: root.description,
    details: ownLines(root),
    ...eventsOf(root),
    states: tree.visible.map((state) => {
      const parent = tree.parentOf(state) as StateModel;
      const isCollapsed = state.states.length > 0 && !tree.isOpen(state);
      const hidden = isCollapsed ? statesOf(state).slice(1) : [];
      return {
        path: state.path,
        key: state.key,
        parent: parent.path,
        type: state.type,
        description: state.description,
        isCollapsed,
        isInitial: parent.initial === state.key,
        isRegion: parent.type === 'parallel' && state.type !== 'history',
        notes: noteLines(state),
        ...eventsOf(state),
        details: [
          ...ownLines(state),
          ...tree.inheritedLines(state),
          ...hidden.flatMap((it) => ownLines(it).map((line) => hiddenLine(it, line))),
        ],
      };
    }),
    arrows: [...arrowsOf(links, summaryOf), ...defaults],
  };
}

function selects(paths: OverviewOptions['expand'], path: string): boolean {
  return typeof paths === 'object' ? paths.includes(path) : paths === true;
}

type Summarize = (owner: StateModel, transition: TransitionModel) => OverviewTransition;

function summarizer(root: StateModel): Summarize {
  const hidesCauses = root.meta?.['labels'] === 'descriptions';
  return (owner, transition) => {
    const { event, guard, actions, description } = transition;
    const index = owner.transitions.indexOf(transition);
    let phrase = causeText(transition);
    if (description !== undefined && description !== phrase) {
      phrase = hidesCauses ? description : `${phrase} “${wrap(String(description), Infinity)}”`;
    }
    const line = transitionLabel(transition);
    return { source: owner.path, index, event, guard, actions, phrase, line };
  };
}

export function ownLines(state: StateModel): string[] {
  return [...behaviourLines(state), ...state.transitions.map(transitionLine)];
}

/** Formats one of the owner's lines for a collapsed ancestor. */
export function hiddenLine(owner: StateModel, line: string): string {
  return `in ${owner.key}: ${line}`;
}

/** Formats one of the owner's lines for a descendant. */
export function inheritedLine(owner: StateModel, line: string): string {
  return `${line} (from ${owner.key})`;
}

function transitionLine(transition: TransitionModel): string {
  const targets = targetsOf(transition).map((path) => path || '(root)');
  const arrow = targets.length === 0 ? '' : ` → ${targets.join(', ')}`;
  return `${transitionLabel(transition)}${arrow}${transition.reenter ? ' (reenter)' : ''}`;
}

/** A state's position in the tree. Its subtree has the preorder indexes from `start` to `end`. */
interface Place {
  readonly parent: StateModel | undefined;
  readonly start: number;
  end: number;
  readonly inherited: string[];
}

/** The part of a chart's tree that the overview shows. */
class VisibleTree {
  readonly visible: readonly StateModel[];
  readonly #root: StateModel;
  readonly #options: OverviewOptions;
  readonly #places = new Map<StateModel, Place>();
  readonly #shown = new Map<string, StateModel>();
  /** The coverage of each transition of a state with children. */
  readonly #coverages = new Map<TransitionModel, Coverage>();

  constructor(root: StateModel, options: OverviewOptions) {
    this.#root = root;
    this.#options = options;
    this.#index(root, undefined, root);
    this.visible = [...new Set(this.#shown.values())].slice(1);
  }

  parentOf(state: StateModel): StateModel | undefined {
    return this.#places.get(state)?.parent;
  }

  /** Lists the ancestors' transitions that can fire in a state, innermost first. */
  inheritedLines(state: StateModel): readonly string[] {
    return this.#places.get(state)?.inherited ?? [];
  }

  isOpen({ path, states, meta }: StateModel): boolean {
    if (states.length === 0) return false;
    if (path === '') return true;
    if (selects(this.#options.collapse, path)) return false;
    return meta?.['collapsed'] !== true || selects(this.#options.expand, path);
  }

  /** Returns the state at a path, or the collapsed state that hides it. */
  shownAs(path: string): StateModel {
    return this.#shown.get(path) ?? this.#root;
  }

  linksOf(owner: StateModel, transition: TransitionModel): Link[] {
    return targetsOf(transition).flatMap((target) => {
      const shown = this.shownAs(target);
      return this.#sources(owner, transition, shown).flatMap((from) => {
        // An arrow cannot point at a box around its start, so it points at the initial state.
        const ends =
          from !== shown && this.#holds(shown, from) ? this.#entered(shown, from) : [shown];
        // An inherited transition to the current state, or one between hidden states, is no change.
        const isLoop = transition.reenter || (from === owner && this.isOpen(owner));
        const isVisible = this.shownAs(owner.path) === owner;
        return ends
          .filter((to) => to !== from || (isLoop && isVisible && !isInside(target, to.path)))
          .filter((to) => to.path !== '')
          .map((to) => ({ from: from.path, to: to.path, owner, transition }));
      });
    });
  }

  #index(state: StateModel, parent: StateModel | undefined, shown: StateModel): void {
    const place: Place = { parent, start: this.#places.size, end: 0, inherited: [] };
    this.#places.set(state, place);
    this.#shown.set(state.path, shown);
    for (const child of state.states) this.#index(child, state, this.isOpen(shown) ? child : shown);
    place.end = this.#places.size;
    if (!this.isOpen(shown)) return;
    for (const transition of state.transitions) {
      const coverage = coverageOf(state, transition);
      const line = inheritedLine(state, transitionLine(transition));
      this.#coverages.set(transition, coverage);
      for (const it of coverage.keys())
        if (it !== state) this.#places.get(it)?.inherited.push(line);
    }
  }

  #holds(ancestor: StateModel, state: StateModel): boolean {
    const [outer, inner] = [this.#places.get(ancestor), this.#places.get(state)] as [Place, Place];
    return outer.start <= inner.start && inner.start < outer.end;
  }

  /**
   * Returns the states at which a transition's arrows start. A parent stands for its children if
   * the transition can fire in all of them and the target is not one of them.
   */
  #sources(owner: StateModel, transition: TransitionModel, target: StateModel): StateModel[] {
    const shown = this.shownAs(owner.path);
    if (!this.isOpen(shown)) return [shown];
    const coverage = this.#coverages.get(transition) as Coverage;
    const sources: StateModel[] = [];
    const cover = (state: StateModel): void => {
      if (!coverage.has(state)) return;
      const isAround = state.path === '' || (state !== target && this.#holds(state, target));
      const isWhole = coverage.get(state) === 'all' || transition.trigger?.type === 'stateDone';
      const region =
        state.type === 'parallel' && state.states.find((it) => this.#holds(it, target));
      if (!this.isOpen(state) || (isWhole && !isAround)) sources.push(state);
      else if (region === target) region.states.forEach(cover);
      else (region ? [region] : decidingChildren(state, coverage)).forEach(cover);
    };
    cover(owner);
    return sources;
  }

  /** Returns the visible state that replaces `from` when its ancestor `state` is entered. */
  #entered(state: StateModel, from: StateModel): StateModel[] {
    if (state === from || !this.#holds(state, from)) return [state];
    const next = state.states.filter((it) => {
      return state.type === 'parallel' ? this.#holds(it, from) : it.key === state.initial;
    });
    return next.flatMap((it) => this.#entered(it, from));
  }
}

/** The states in which a transition can fire: in all their non-final atomic states, or in some. */
type Coverage = ReadonlyMap<StateModel, 'all' | 'some'>;

/**
 * An override in one region blocks an inherited transition for all regions. Its arrows therefore
 * start in the regions that have such overrides, if there are any.
 */
function decidingChildren({ type, states }: StateModel, coverage: Coverage): readonly StateModel[] {
  const partial = type === 'parallel' ? states.filter((it) => coverage.get(it) === 'some') : [];
  return partial.length > 0 ? partial : states;
}

/** `owner` must have children. */
function coverageOf(owner: StateModel, transition: TransitionModel): Coverage {
  const declared = transition.meta?.['from'];
  const isDone = transition.trigger?.type === 'stateDone';
  // The machine stops in a final child of the root.
  const running = owner.states.filter(({ type }) => type !== 'final' || owner.path !== '');
  const listed = running.filter(({ key }) => Array.isArray(declared) && declared.includes(key));
  const children = new Set(listed.length > 0 ? listed : running);
  const reaches = (parent: StateModel, child: StateModel): boolean => {
    if (isDone) return child.states.length > 0 ? owner.type === 'parallel' : child.type === 'final';
    if (child.type === 'history' || (parent === owner && !children.has(child))) return false;
    return !overrides(child, transition);
  };
  const coverage = new Map<StateModel, 'all' | 'some'>();
  /** Returns true if the transition can fire in all non-final atomic states of `state`. */
  const visit = (state: StateModel, isReached: boolean): boolean => {
    const isLeaf = state.states.length === 0;
    let isAll = !isLeaf || isReached || state.type === 'final' || state.type === 'history';
    const before = coverage.size;
    for (const it of state.states) isAll = visit(it, isReached && reaches(state, it)) && isAll;
    if (isLeaf ? isReached : coverage.size > before) coverage.set(state, isAll ? 'all' : 'some');
    return isAll;
  };
  visit(owner, true);
  return coverage;
}

/** True if the state takes the event whenever its ancestor's transition would. */
function overrides({ transitions }: StateModel, inherited: TransitionModel): boolean {
  const matching = transitions.filter(({ event }) => matches(event, inherited.event));
  // XState tries wildcards only if the state has no transition for the exact event.
  const exact = matching.filter(({ event }) => event === inherited.event);
  // Two inline guards can have the same text, so only plain names are compared.
  return (exact.length > 0 ? exact : matching).some(({ guard, condition }) => {
    return guard === undefined || (guard === inherited.guard && condition === undefined);
  });
}

/** True if an event descriptor, which can be `*` or end in `.*`, matches an event type. */
export function matches(descriptor: string | undefined, event: string | undefined): boolean {
  if (descriptor === undefined || event === undefined) return descriptor === event;
  if (descriptor === event || descriptor === '*') return true;
  return descriptor.endsWith('.*') && `${event}.`.startsWith(descriptor.slice(0, -1));
}

function arrowsOf(links: readonly Link[], summaryOf: Summarize): OverviewArrow[] {
  const arrows = new Map<string, OverviewArrow & { transitions: OverviewTransition[] }>();
  const isSecondary = ({ transition }: Link): boolean => transition.meta?.['secondary'] === true;
  const hasSecondary = links.some(isSecondary);
  /** The first arrow between each pair of states. */
  const firsts: typeof arrows = new Map();
  /** The ancestor that declares all transitions of an arrow, if there is one. */
  const parents = new Map<OverviewArrow, string>();
  for (const link of [...links.filter((it) => !isSecondary(it)), ...links.filter(isSecondary)]) {
    const { from, to, owner, transition } = link;
    const summary = summaryOf(owner, transition);
    const { phrase, source, index } = summary;
    const id = `${from}>${to}:${phrase}`;
    const ends = hasSecondary ? `${from}>${to}` : '';
    const shared = arrows.get(id) ?? (isSecondary(link) ? firsts.get(ends) : undefined);
    const arrow = shared ?? { id, from, to, phrase, transitions: [] };
    arrows.set(arrow.id, arrow);
    if (!firsts.has(ends)) firsts.set(ends, arrow);
    // A transition with several hidden targets gives the same link more than once.
    if (arrow.transitions.some((it) => it.source === source && it.index === index)) continue;
    arrow.transitions.push(summary);
    const isInherited = isInside(from, source) && transition.meta?.['from'] === undefined;
    if (isInherited && shared === undefined) parents.set(arrow, source);
    else if (parents.get(arrow) !== source) parents.delete(arrow);
  }
  return [...arrows.values()].map((arrow) => {
    const inheritedFrom = parents.get(arrow);
    return inheritedFrom === undefined ? arrow : { ...arrow, inheritedFrom };
  });
}
