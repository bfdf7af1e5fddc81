/** Draws the traffic of a busy system as one band per link, instead of single messages. */

import type { Size } from '../../charts/geometry.js';
import { type LinkTraffic, rateText, type Traffic, trafficAt } from '../model/traffic.js';
import type { App } from './app.js';
import type { Place } from './cluster-layout.js';
import { s } from './dom.js';
import { actorsShown } from './focus.js';
import { routeOf, routePath } from './link-layer.js';

/** Returns undefined if single messages are drawn, as they always are during a pause. */
export function trafficShown(app: App): Traffic | undefined {
  const { player, simulated, isPlaying, speed } = app;
  const isRealTime = simulated === undefined && isPlaying && !player.isPaced;
  return isRealTime ? trafficAt(player, speed, actorsShown(app)) : undefined;
}

/** Returns the load of a group, as a label for the clients. */
export function loadLabel(perSecond: number): string {
  return perSecond === 0 ? 'idle' : `${rateText(perSecond)} ops/s`;
}

/** A band's width grows with the logarithm of its rate. */
export function bandOf(
  { from, to, entries }: LinkTraffic,
  places: ReadonlyMap<string, Place>,
  size: Size,
): SVGElement[] {
  const [a, b] = [from, to].map((name) => places.get(name));
  if (a === undefined || b === undefined) return [];
  const d = routePath(routeOf(a, b, size));
  const width = 3 + 2 * Math.log10(1 + entries);
  return [s('path', { d, fill: 'none', class: entries > 0 && 'entries', 'stroke-width': width })];
}

/** Returns the rate at which a follower receives entries, as the label below that follower. */
export function inflowOf(traffic: Traffic | undefined, actor: string): string | undefined {
  const link = traffic?.links.find(({ to, entries }) => to === actor && entries > 0);
  return link && `${rateText(link.entries)} entries/s`;
}
