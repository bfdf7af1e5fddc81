/**
 * Groups overlapping offers and demands. An offer is an interval in which a write's state may
 * exist. A demand is an interval in which an operation needs that state. An offer and a demand that
 * overlap belong to the same group, and groups that share a member are merged. An offer that
 * overlaps no demand is dropped. A demand that overlaps no offer forms its own group.
 */

export interface Interval {
  readonly start: number;
  readonly end: number;
}

export class Group<O extends Interval, D extends Interval> {
  readonly offers: O[] = [];
  readonly demands: D[] = [];
  offersEnd = Number.NEGATIVE_INFINITY;
  demandsEnd = Number.NEGATIVE_INFINITY;

  addOffer(offer: O): void {
    this.offers.push(offer);
    if (offer.end > this.offersEnd) this.offersEnd = offer.end;
  }

  addDemand(demand: D): void {
    this.demands.push(demand);
    if (demand.end > this.demandsEnd) this.demandsEnd = demand.end;
  }

  take(other: Group<O, D>): void {
    for (const offer of other.offers) this.addOffer(offer);
    for (const demand of other.demands) this.addDemand(demand);
  }
}

/** Returns the groups. Intervals that only touch count as overlapping. Sorts both arguments. */
export function overlapGroups<O extends Interval, D extends Interval>(
  offers: O[],
  demands: D[],
): Group<O, D>[] {
  const groups: Group<O, D>[] = [];
  let open: Group<O, D>[] = [];
  offers.sort(byStart);
  demands.sort(byStart);
  /**
   * Merges the open groups that satisfy `meets`, and returns the merged group. Closes any other
   * group that ended before `start`.
   */
  const groupAt = (start: number, meets: (group: Group<O, D>) => boolean): Group<O, D> => {
    let joined: Group<O, D> | undefined;
    const apart: Group<O, D>[] = [];
    for (const group of open) {
      if (meets(group)) {
        if (joined === undefined) joined = group;
        else joined.take(group);
      } else if (group.offersEnd < start && group.demandsEnd < start) groups.push(group);
      else apart.push(group);
    }
    joined ??= new Group();
    apart.push(joined);
    open = apart;
    return joined;
  };
  let next = 0;
  for (const demand of demands) {
    for (let offer = offers[next]; offer !== undefined && offer.start <= demand.start;) {
      const { start } = offer;
      groupAt(start, (group) => group.demandsEnd >= start).addOffer(offer);
      offer = offers[++next];
    }
    const { start } = demand;
    groupAt(start, (group) => group.offersEnd >= start).addDemand(demand);
  }
  for (let offer = offers[next]; offer !== undefined; offer = offers[++next]) {
    const { start } = offer;
    groupAt(start, (group) => group.demandsEnd >= start).addOffer(offer);
  }
  return [...groups, ...open].filter((group) => group.demands.length > 0);
}

const byStart = (a: Interval, b: Interval): number =>
  a.start < b.start ? -1 : a.start > b.start ? 1 : 0;
