/** Describes injected faults, for example `the link from n1 to n3 is cut`. */

import type { Address, Micros } from '../../../../actors/ports.js';
import { listText } from '../../../runtime/support/list-of.js';
import { impairmentIn } from './fault-links.js';
import { durationText } from './words.js';

interface Detail {
  readonly from?: Address;
  readonly to?: Address;
  readonly micros?: Micros;
  readonly message?: number;
  readonly ppm?: number;
  readonly crash?: string;
  readonly groups?: readonly (readonly Address[])[];
}

type Text = (detail: Detail) => string;

const linkText = ({ from = '*', to = '*' }: Detail): string => {
  if (from === '*' && to === '*') return 'all links';
  if (to === '*') return `all links from ${from}`;
  return from === '*' ? `all links to ${to}` : `the link from ${from} to ${to}`;
};

const be = ({ from, to }: Detail): string => (from === '*' || to === '*' ? 'are' : 'is');

const apart: Text = ({ groups = [] }) =>
  `network partition: ${groups.map((names) => listText(names)).join(' | ')}`;

const TEXTS: Readonly<Record<string, Text>> = {
  kill: ({ crash }) => (crash === 'process' ? 'has a process crash' : 'loses power'),
  restart: () => 'is restarted',
  pause: () => 'is paused',
  resume: () => 'is resumed',
  jump: ({ micros = 0 }) => `clock jumps ahead by ${durationText(micros)}`,
  cut: (detail) => `${linkText(detail)} ${be(detail)} cut`,
  mend: (detail) => `${linkText(detail)} ${be(detail)} up again`,
  mended: (detail) => `${linkText(detail)} ${be(detail)} up again`,
  dropMessage: ({ message }) => `message ${message} is dropped`,
  delayMessage: ({ message, micros = 0 }) => {
    return `message ${message} is delayed by ${durationText(micros)}`;
  },
  partition: apart,
  heal: () => 'all links are restored to their initial settings',
  healed: () => 'all links are up again',
  disconnected: () => 'is disconnected from the network',
  connected: () => 'is reconnected',
  slow: (detail) => {
    const { micros = 0 } = detail;
    const verb = be(detail) === 'is' ? 'takes' : 'take';
    return `${linkText(detail)} ${verb} ${durationText(micros)}`;
  },
  lose: (detail) => {
    const verb = be(detail) === 'is' ? 'loses' : 'lose';
    return `${linkText(detail)} ${verb} ${(detail.ppm ?? 0) / 10_000}% of messages`;
  },
};

/** Describes a fault. Faults specific to a scenario are shown as their name and raw details. */
export function faultText(fault: string, detail: unknown): string {
  const known = typeof detail === 'object' && detail !== null ? detail : {};
  // On threads, the detail of a partition is the bare array of groups.
  const asked = Array.isArray(detail) ? { groups: detail as Address[][] } : (known as Detail);
  const text = Object.hasOwn(TEXTS, fault) ? TEXTS[fault]?.(asked) : undefined;
  if (text !== undefined) return text;
  const parts = Object.entries(known).map(([name, value]) => {
    return `${name} ${typeof value === 'object' ? JSON.stringify(value) : String(value)}`;
  });
  return parts.length === 0 ? fault : `${fault}: ${parts.join(', ')}`;
}

/** Like `faultText`, for a user's system, whose reliable links lose no messages. */
export function systemFaultText(fault: string, detail: unknown): string {
  const link: Detail = Object(detail);
  if (fault === 'lose') return lossText(link, link.ppm ?? 0);
  if (fault !== 'link' && fault !== 'links') return faultText(fault, detail);
  // On threads, one event has all changed settings.
  const { dropPpm, delayMicros } = impairmentIn(Object(detail).settings);
  const loss = dropPpm ? [lossText(link, dropPpm)] : [];
  const delay = delayMicros ? [faultText('slow', { ...ends(link), micros: delayMicros })] : [];
  const removed = [dropPpm === 0 ? 'loss' : [], delayMicros === 0 ? 'delay' : []].flat();
  if (loss.length + delay.length > 0) return [...loss, ...delay].join(', and ');
  if (removed.length === 0) return faultText(fault, detail);
  return `${linkText(link)} ${be(ends(link))} set to no ${removed.join(' or ')}`;
}

function ends({ from = '*', to = '*' }: Detail): Detail {
  return { from, to };
}

function lossText(link: Detail, ppm: number): string {
  const { from, to } = ends(link);
  if (from !== '*' || to !== '*') return faultText('lose', { ...ends(link), ppm });
  return `all lossy links lose ${ppm / 10_000}% of messages`;
}
