/** Encodes a run in a URL fragment. Unlike `share.ts`, which parses it, this loads no scenario. */
import type { DrivenRun } from '../../sim/index.js';
import type { Setup } from './player.js';

export interface SharedRun {
  readonly setup: Setup;
  readonly driven: DrivenRun | undefined;
}

/** Returns the fragment without the leading `#`. */
export function toHash({ setup, driven }: SharedRun): string {
  const { scenario, seed, nodes, bug, settings, isCalm = false } = setup;
  const parts = new URLSearchParams({ scenario, seed: String(seed) });
  if (nodes !== undefined) parts.set('nodes', String(nodes));
  if (!isCalm) parts.set('faults', 'on');
  if (bug !== undefined) parts.set('bug', bug);
  if (settings !== undefined && Object.keys(settings).length > 0) {
    parts.set('settings', JSON.stringify(settings));
  }
  if (setup.keep !== undefined) parts.set('keep', setup.keep);
  if (setup.variant) parts.set('variant', String(setup.variant));
  if (setup.durationMicros !== undefined) parts.set('duration', String(setup.durationMicros));
  if (driven !== undefined) parts.set('run', JSON.stringify(driven));
  return parts.toString().replaceAll('%2F', '/');
}
