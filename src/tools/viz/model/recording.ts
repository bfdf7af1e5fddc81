/**
 * Stores everything that happened in a run, so that any moment can be shown immediately: events,
 * messages, and each actor's snapshot after each transition. Snapshots are immutable, so the
 * recording keeps only references, and seeking backwards needs no replay.
 *
 * A position is a number of events: position N is the moment just after the Nth event.
 */

import type { AnyMachineSnapshot } from 'xstate';
import type { Observation } from '../../../../actors/actor.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import type { MessageKind } from '../../../../actors/message-kinds.js';
import type { Address, Micros } from '../../../../actors/ports.js';
import type { ShardsOverview } from '../../../../machines/shards/overview.js';
import { chartModel } from '../../../runtime/chart-model/extract.js';
import type { Recorder, StateValue, TraceBody, TraceEvent } from '../../../runtime/trace/record.js';
import { isReliableActor, membersIn, NO_MEMBERS } from '../../../runtime/trace/samples.js';
import { EXPIRY, FAMILY_TAG } from '../../../services/system/families/partition.js';
import { detailsOf } from '../../../services/system/step-details.js';
import { EMPTY_LOG, isOwnSnapshot } from '../../labs/own/own-state.js';
import type { Simulation } from '../../sim/index.js';
import type { ShardMove } from '../../sim/kernel.js';
import type { Picture } from '../../sim/pictures.js';
import type { DataRow } from '../../sim/scenario.js';
import { childAddress } from '../live/child-states.js';
import { type ActorState, NOT_STARTED } from './actor-state.js';
import { type ChartSource, hasFinished } from './chart-events.js';
import { violationText } from './describe.js';
import { type ActorDescriber, BUILT_IN } from './describer.js';
import { Entries } from './entries.js';
import { FaultLinks } from './fault-links.js';
import { type Flight, Flights } from './flights.js';
import { groupPrefix } from './groups.js';
import { ledgerLabel } from './ledger-text.js';
import { type LinkView, simulatedLinkFaults } from './links.js';
import { type MarkKind, Marks } from './marks.js';
import { type MemberState, Members } from './members.js';
import { isSameValue, Moves } from './moves.js';
import { OwnSteps } from './own-steps.js';
import { isProbeTraffic } from './probes.js';
import { type Role, raftNodeOf, roleOf } from './raft-node.js';
import { SampleOrder } from './sample-order.js';
import { countWhile } from './search.js';
import { type ServerEvent, Servers } from './servers.js';
import { actorMove, type Move, taskMoves } from './step-moves.js';
import { StepScale } from './step-scale.js';
import type { CheckState } from './system-controls.js';
import { eventTypeOf, isAcknowledgement } from './system-text.js';
import { isCoordinator, isWorker } from './tasks.js';
import { ThreadShards } from './thread-shards.js';
import { Timers } from './timers.js';
import { Track } from './track.js';

type Transition = Extract<TraceEvent, { type: 'transition' }>;

interface RecordedData {
  readonly rows: readonly DataRow[];
  /** Each replica's row with the highest applied index so far, which may precede a crash. */
  readonly newest: readonly DataRow[];
  readonly readAt: number;
}

const byName = new Intl.Collator('en', { numeric: true }).compare;

export class Recording implements Recorder {
  readonly flights = new Flights();
  readonly marks = new Marks();
  readonly entries = new Entries(() => this.length);
  readonly servers = new Servers();
  readonly moves = new Moves();
  readonly ownSteps = new OwnSteps();
  readonly members = new Members();
  readonly timers = new Timers();
  /** The checks of a user's system. Only the playground runs them. */
  readonly checks = new Track<readonly CheckState[]>();
  /** The number of dead letters of each actor and family. Only the playground records them. */
  readonly deadLetters = new Track<ReadonlyMap<Address, number>>();
  /** The steps of a user's actors in which no machine took a transition. */
  readonly ignored = new WeakSet<TraceEvent>();
  /** The actors and families that have had children. */
  readonly parents = new Set<Address>();
  /** The simulator's steps with their `StepDetails`, which its own trace does not have. */
  readonly #detailed = new WeakMap<TraceEvent, Transition>();
  /** False for a trace that does not say which transitions a step took. */
  reportsTransitions = true;
  describer: ActorDescriber = BUILT_IN;
  /** Filled only if the describer's timeline is in steps. */
  readonly stepScale = new StepScale();
  readonly #eventTypes = new Map<string, number>();
  /** The charts that actors on threads have reported. */
  readonly #charts = new Map<Address, ChartSource>();
  readonly #links = new Track<readonly LinkView[]>();
  /** The network's change count when its links were last recorded. */
  #linkChanges = -1;
  readonly #shards = new Track<ShardsOverview>();
  readonly #data = new Track<RecordedData>();
  readonly #pictures = new Track<{ readonly picture: Picture; readonly text: string }>();
  #tracks = new Map<Address, Track<ActorState>>();
  /** The names of all actors and clients seen so far, sorted. */
  #names: Address[] = [];
  #events: TraceEvent[] = [];
  /** For each event, the number of simulator steps that had run when it was recorded. */
  #steps: number[] = [];
  #sim: Simulation | undefined;
  /** The payload of the message that the simulator is about to send. */
  #leaving: Uint8Array | undefined;
  /** The step whose transition the simulator is about to record. */
  #step: Observation | undefined;
  /** The transitions of shards since the placement was last recorded. */
  readonly #shardMoves: ShardMove[] = [];
  readonly #faultLinks = new FaultLinks();
  readonly #threadShards = new ThreadShards();
  readonly #samples = new SampleOrder();
  /** The highest commit index in each replica group, keyed by the group's name prefix. */
  readonly #committed = new Map<string, number>();
  /** Set while a fork repeats the simulation, so that events are not recorded twice. */
  isMuted = false;

  /** Lists these actors in this order, even before they have started. */
  declareActors(actors: readonly Address[]): void {
    for (const actor of actors) this.#tracks.set(actor, new Track());
  }

  /** Attaches to a simulation, which also supplies payloads, arrival times and snapshots. */
  watch(sim: Simulation): void {
    this.#sim = sim;
    this.flights.isComplete = true;
    const { isNarrated } = this.describer;
    sim.kernel.narrator = {
      say: (actor, text) => {
        if (isNarrated) this.record(sim.now, actor, { type: 'mark', text });
      },
      step: (_, step) => {
        this.#step = step;
        this.ownSteps.step(step);
      },
      shardMoved: (move) => {
        if (!this.isMuted && this.#shards.last !== undefined) this.#shardMoves.push(move);
      },
      afterEvent: () => {},
    };
    if (isNarrated) {
      sim.kernel.choices.watcher = ({ actor, text: fault }) => {
        if (fault !== '') this.record(sim.now, actor, { type: 'fault', fault });
      };
    }
    // Capture the payload before the send event: a message dropped at once never becomes a flight.
    sim.watchSends((envelope) => {
      if (this.isMuted) return;
      this.entries.learn(envelope, 'values');
      this.#leaving = envelope.payload;
    });
    sim.watchArrivals((envelope) => {
      if (!this.isMuted) this.entries.arrived(envelope);
    });
    sim.watchFlights(({ message, envelope, arrivesAt }) => {
      if (this.isMuted) return;
      this.flights.reopen(message, sim.now, this.length);
      this.flights.scheduled(message, envelope.payload, arrivesAt);
    });
  }

  get events(): readonly TraceEvent[] {
    return this.#events;
  }

  /** False for threads and for trace files, whose states are samples. */
  get isSimulated(): boolean {
    return this.#sim !== undefined;
  }

  get length(): number {
    return this.#events.length;
  }

  /** The time of the last event. */
  get endAt(): Micros {
    return this.#events.at(-1)?.at ?? 0;
  }

  /** The actors, in spawn order in a simulation or a user's system, and otherwise by name. */
  get actors(): readonly Address[] {
    return [...this.#tracks.keys()];
  }

  /** The actors that run one of Conclave's own protocols. */
  get builtInActors(): readonly Address[] {
    return this.actors.filter((actor) => this.#isBuiltIn(actor));
  }

  /** The clients: names that send or receive messages but are not actors. */
  get endpoints(): readonly Address[] {
    return this.#names.filter((name) => !this.#tracks.has(name));
  }

  /** Returns the display name of an actor or a client. */
  readonly nameOf = (name: Address): string => this.describer.nameOf(name, this.#names);

  record(at: Micros, actor: Address, body: TraceBody): void {
    if (this.isMuted) return;
    this.add({ at, seq: this.#events.length, actor, ...body });
  }

  /** Appends an event from a trace or from the simulation. */
  add(event: TraceEvent): void {
    this.#events.push(event);
    this.#steps.push(this.#sim?.kernel.steps ?? this.#events.length);
    const position = this.#events.length;
    if (this.describer.timeline === 'steps') this.stepScale.note(event, position);
    if (event.type === 'send' || event.type === 'deliver' || event.type === 'drop') {
      for (const name of [event.from, event.to]) this.#addName(name);
      if (this.waitsInMailbox(event, position)) this.flights.postpone(event.message);
      else {
        const flight = this.flights.event(event, position);
        if (flight !== undefined) this.#sent(flight);
      }
    } else if (this.describer.actorOf(event.actor) === event.actor) this.#happened(event, position);
    else this.#happenedToMember(event, position);
  }

  /** The simulator delivers a reliable message to a paused actor, which handles it later. */
  waitsInMailbox(event: TraceEvent, position: number): boolean {
    if (event.type !== 'deliver' || !this.flights.isComplete) return false;
    return this.flights.isReliable(event) && this.stateOf(event.to, position).status === 'paused';
  }

  /** Records the simulator's link faults if they have changed. */
  recordLinks(): void {
    const { network } = this.#sim ?? {};
    if (network === undefined || this.isMuted || network.changes === this.#linkChanges) return;
    this.#linkChanges = network.changes;
    this.#links.set(this.length, simulatedLinkFaults(network, [...this.actors, ...this.endpoints]));
  }

  /** Records the shard placement, effective from the current position. */
  noteShards(shards: ShardsOverview): void {
    if (!this.isMuted && this.#shards.last !== shards) this.#setShards(this.length, shards);
  }

  /** Returns the shard placement at the position, or undefined in a run without shards. */
  shardsAt(position: number): ShardsOverview | undefined {
    return this.#shards.at(position);
  }

  /** Records the application's data, effective from the current position. */
  noteData(rows: readonly DataRow[] | undefined): void {
    if (this.isMuted || rows === undefined) return;
    const last = this.#data.last?.rows;
    const isSame = last?.length === rows.length && rows.every((row, at) => row === last[at]);
    if (isSame) return;
    const newest = rows.map((row) => {
      const earlier = this.#data.last?.newest.find(({ name }) => name === row.name);
      return earlier && Number(earlier.source) > Number(row.source) ? earlier : row;
    });
    this.#data.set(this.length, { rows, newest, readAt: this.length });
  }

  /** Returns the newest data that any of these replicas has had up to the position. */
  newestDataAt(position: number, names: readonly Address[]): DataRow | undefined {
    const rows = this.#data.at(position)?.newest.filter(({ name }) => names.includes(name));
    return rows?.sort((a, b) => Number(b.source) - Number(a.source))[0];
  }

  /** Returns the data at the position. Undefined unless the run is a simulation that has data. */
  dataAt(position: number): readonly DataRow[] | undefined {
    if (this.#data.last === undefined) return undefined;
    const { rows = [], readAt = 0 } = this.#data.at(position) ?? {};
    return rows.map((row) => {
      if (!this.#tracks.has(row.name)) return row;
      // A crash loses the state machine. The replica rebuilds it from its snapshot and its log.
      const { status, incarnation } = this.stateOf(row.name, position);
      if (status === 'down') return { ...row, source: 'down', cells: [] };
      const hasRestarted = incarnation !== this.stateOf(row.name, readAt).incarnation;
      return hasRestarted ? { ...row, source: '0', cells: [] } : row;
    });
  }

  /** Records the data of an example, effective from the current position. */
  notePicture(picture: Picture | undefined): void {
    if (this.isMuted || picture === undefined) return;
    const text = JSON.stringify(picture);
    if (text !== this.#pictures.last?.text) this.#pictures.set(this.length, { picture, text });
  }

  /** Returns undefined unless the run is an example. An unchanged picture is the same object. */
  pictureAt(position: number): Picture | undefined {
    const [first] = this.#pictures.between(-1, this.length);
    return (this.#pictures.at(position) ?? first?.[1])?.picture;
  }

  /** Returns the chart that the actor has reported. Actors with equal charts share the object. */
  chartOf(actor: Address): ChartSource | undefined {
    return this.#charts.get(actor);
  }

  /** Returns the step of a user's actor with its `StepDetails`, and any other event as it is. */
  withDetails<Event extends TraceEvent>(event: Event): Event {
    return (this.#detailed.get(event) ?? event) as Event;
  }

  stateOf(actor: Address, position: number): ActorState {
    return this.#tracks.get(actor)?.at(position) ?? NOT_STARTED;
  }

  /** Yields an actor's state changes after `from`, up to and including `to`. */
  changesOf(actor: Address, from: number, to: number) {
    return this.#tracks.get(actor)?.between(from, to) ?? [].values();
  }

  /** Yields an actor's state changes up to and including the position, newest first. */
  changesBefore(actor: Address, position: number) {
    return this.#tracks.get(actor)?.backFrom(position) ?? [].values();
  }

  linksAt(position: number): readonly LinkView[] {
    return this.#links.at(position) ?? [];
  }

  /** Yields the changes of the link faults up to and including the position, newest first. */
  linkChangesBefore(position: number) {
    return this.#links.backFrom(position);
  }

  /** Returns the position after all events at or before the given time. */
  positionAt(time: Micros): number {
    return countWhile(this.#events.length, (at) => (this.#events[at] as TraceEvent).at <= time);
  }

  /** Returns the time of the last event before the position. */
  timeOf(position: number): Micros {
    return this.#events[position - 1]?.at ?? 0;
  }

  /** Returns the number of simulator steps that had run at the position. */
  stepOf(position: number): number {
    return this.#steps[position - 1] ?? 0;
  }

  /** Returns the position after the last event of the given simulator step. */
  endOfStep(step: number): number {
    return countWhile(this.#steps.length, (at) => (this.#steps[at] as number) <= step);
  }

  /** Discards the first `count` events, to bound memory use in a live run. */
  drop(count: number): void {
    this.#events = this.#events.slice(count);
    this.#steps = this.#events.map((_, at) => at + 1);
    for (const history of [this.servers, ...this.#histories]) history.drop(count);
  }

  /** Discards everything after the first `length` events. */
  truncate(length: number): void {
    this.#events = this.#events.slice(0, length);
    this.#steps = this.#steps.slice(0, length);
    for (const history of this.#histories) history.truncate(length);
    this.entries.truncate(length);
    this.#linkChanges = -1;
    this.#committed.clear();
    for (const { actor, index = 0 } of this.marks.all) this.#newlyCommitted(actor, index);
  }

  /** The data that is indexed by position. */
  get #histories(): readonly Pick<Track<unknown>, 'drop' | 'truncate'>[] {
    const { flights, marks, moves, members, timers } = this;
    const untraced = [this.#links, this.#shards, this.#data, this.#pictures, this.checks];
    const tracks = [members, timers, this.deadLetters, ...this.#tracks.values()];
    return [flights, marks, moves, this.stepScale, ...untraced, ...tracks];
  }

  #isBuiltIn(actor: Address): boolean {
    return this.describer.protocolOf(actor) !== undefined;
  }

  #isJobCoordinator(actor: Address): boolean {
    return isCoordinator(actor) && this.#isBuiltIn(actor);
  }

  #sent(flight: Flight): void {
    if (this.#sim !== undefined) flight.payload = this.#leaving;
    else if (flight.payload !== undefined) this.#learn(flight.kind, flight.from, flight.payload);
    if (!this.#isBuiltIn(flight.from)) {
      if (isAcknowledgement(flight)) flight.isInternal = true;
      const types = this.#eventTypes;
      flight.eventType = getOrAdd(types, eventTypeOf(flight), () => types.size + 1);
      return;
    }
    const snapshotOf = (name: Address) => this.#tracks.get(name)?.last?.snapshot;
    if (isOwnSnapshot(snapshotOf(flight.from))) flight.isOwn = true;
    else if (flight.kind === 'custom') {
      flight.isLedger = [flight.from, flight.to].some((name) => ledgerLabel(snapshotOf(name)));
    }
    const nodeOf = (name: Address) => raftNodeOf(snapshotOf(name));
    if (isProbeTraffic(flight, this.flights, nodeOf)) flight.isProbe = true;
  }

  /** Extracts log entries from a payload that a live system recorded. */
  #learn(kind: MessageKind, from: Address, payload: Uint8Array): void {
    try {
      this.entries.learn({ kind, from, payload }, 'keys');
    } catch {
      // The payload comes from outside and may be malformed. Ignore it.
    }
  }

  #addName(name: Address): void {
    if (!this.#names.includes(name)) this.#names = [...this.#names, name].sort(byName);
  }

  #happened(event: TraceEvent, position: number): void {
    const { actor } = event;
    const fault = this.describer.faultTitle(event, this.#events.at(-2));
    if (fault !== undefined) this.#mark('fault', event, position, fault.trim());
    switch (event.type) {
      case 'spawn':
      case 'restart':
        this.#addName(actor);
        this.#set(actor, position, {
          ...NOT_STARTED,
          status: 'up',
          incarnation: event.incarnation,
          remains: this.#tracks.get(actor)?.last?.remains,
        });
        break;
      case 'exit':
        this.#exited(actor, event.reason === 'stopped', position);
        if (this.#sim === undefined) this.flights.receiverDied(actor, event.at, position);
        if (event.reason === 'failed') this.#threw(actor, position, event.error);
        break;
      case 'server':
        this.#serverChanged(event, position);
        break;
      case 'gap':
        this.flights.noteGap(event.at, position, (it) => this.flights.isReliable(it));
        break;
      case 'pause':
        this.#set(actor, position, { status: 'paused' });
        break;
      case 'resume':
        this.#resumed(event, position);
        break;
      case 'transition':
        if (this.#sim === undefined) this.#steppedOnThread(event, position);
        else this.#stepped(this.#sim, event, position);
        break;
      case 'state':
        if (isReliableActor(event.shown)) this.flights.reliableActors.add(actor);
        if (event.chart !== undefined) this.#noteChart(actor, event.machine, event.chart);
        for (const sample of this.#samples.take(event)) this.#sampled(sample, position);
        break;
      case 'violation':
        // The simulator reports a user's exception a second time, in the words of built-in actors.
        if (!this.#isBuiltIn(actor) && this.marks.before(position, 'violation')) break;
        this.#mark('violation', event, position, violationText(event));
        break;
      case 'fault':
        if (this.#sim !== undefined) this.flights.noteFault(event, position);
        this.#noteClock(event, position);
        if (this.#sim === undefined && this.#faultLinks.note(event.fault, actor, event.detail)) {
          this.#links.set(position, this.#faultLinks.views([...this.actors, ...this.endpoints]));
        }
        break;
      case 'log':
        if (event.level === 'error') this.#threw(actor, position, event.message);
        if (event.fields?.['clearsException']) this.#set(actor, position, { exception: undefined });
        if (event.fields?.['outcome'] !== undefined) {
          this.#mark('answer', event, position, event.message);
        }
        break;
      default:
    }
  }

  /** Ends the flights of the messages that have waited in the actor's mailbox. */
  #resumed({ actor, at }: TraceEvent, position: number): void {
    for (let it = position - 1; it > 0 && this.stateOf(actor, it).status === 'paused'; it--) {
      const event = this.#events[it - 1] as TraceEvent;
      if (event.type !== 'deliver' || event.to !== actor) continue;
      if (this.waitsInMailbox(event, it)) this.flights.event({ ...event, at }, position);
    }
    this.#set(actor, position, { status: 'up' });
  }

  #happenedToMember(event: TraceEvent, position: number): void {
    const { actor: member } = event;
    const family = this.describer.actorOf(member);
    const step = this.#sim && this.#step;
    const note = (state: MemberState | undefined): void => {
      const before = this.stateOf(family, position);
      const members = this.members.note(member, position, state, before);
      if (members !== before.members) this.#set(family, position, { members });
    };
    if (event.type === 'state') note({ value: event.value, context: event.context });
    if (event.type === 'timerFired' && event.timer === EXPIRY) {
      // The removal is reported once it is on disk. By then, the key may have a new member.
      const { value } = this.members.at(member, position, this.stateOf(family, position)) ?? {};
      if (hasFinished(this.chartOf(family), value)) note(undefined);
    }
    if (event.type !== 'transition') return;
    this.#noteMove(event, position, { ...(step ? actorMove(event, step) : event), member });
    const snapshot = step?.after as AnyMachineSnapshot | undefined;
    if (snapshot) note({ value: snapshot.value, context: snapshot.context, snapshot });
  }

  #noteMove(event: Transition, position: number, move: Move): void {
    const actor = this.describer.actorOf(event.actor);
    const isReported = this.reportsTransitions && !this.#isBuiltIn(actor);
    if (isReported && this.#sim !== undefined) {
      const step = this.#step as Observation;
      this.timers.noteStep(event.actor, position, step, this.#sim.actor(actor).clock.now());
      this.#detailed.set(event, { ...event, ...detailsOf(step) });
    }
    const { receiver, children = [], event: type } = this.withDetails(event);
    const hasMoved = move.taken || children.length > 0 || !isSameValue(move.from, move.to);
    const isIgnored = isReported && !hasMoved;
    if (isIgnored) this.ignored.add(event);
    const mover = isIgnored && receiver !== undefined ? childAddress(event.actor, receiver) : actor;
    this.moves.noteStep(mover, position, isIgnored ? { ...move, isIgnored } : move);
    for (const { path, ...own } of children) {
      const cause = path === receiver ? type : undefined;
      this.moves.noteStep(childAddress(event.actor, path), position, { ...own, event: cause });
      this.parents.add(actor);
    }
  }

  /** "time out" moves the clock of a user's actor or family, even if no step of its own follows. */
  #noteClock({ actor, at }: TraceEvent, position: number): void {
    if (this.#sim === undefined || this.#isBuiltIn(actor) || !this.#tracks.has(actor)) return;
    this.#set(actor, position, { clockAheadMicros: this.#sim.actor(actor).clock.now() - at });
  }

  /** `conclave run` reports a crash a second time, with its file and line. That report stays. */
  #threw(actor: Address, position: number, exception: string | undefined): void {
    const known = this.#tracks.get(actor)?.last?.exception;
    if (this.#isBuiltIn(actor) || !exception || known?.includes(exception)) return;
    this.#set(actor, position, { exception });
  }

  #serverChanged(event: ServerEvent, position: number): void {
    const news = this.servers.note(event, position);
    if (news !== undefined) this.#mark('fault', event, position, news);
    for (const actor of event.isReached ? [] : event.actors) {
      this.#exited(actor, false, position);
      // Accept any incarnation when the server is back, because a new process counts from 1 again.
      this.#set(actor, position, { incarnation: 0 });
      this.flights.receiverDied(actor, event.at, position);
    }
  }

  #exited(actor: Address, hasStopped: boolean, position: number): void {
    this.#samples.forget(actor);
    this.moves.noteExit(actor, position);
    const before = this.#tracks.get(actor)?.last;
    const last = before?.snapshot as { shown?: { type: string } } | undefined;
    // Keep a job's snapshot, so that its attempts stay visible after it has finished.
    const snapshot = last?.shown?.type === 'job' ? last : undefined;
    const remains = last ?? before?.remains;
    this.#set(actor, position, { status: 'down', hasStopped, value: null, snapshot, remains });
    this.entries.forgetProposals(actor);
    const shards = hasStopped ? this.#threadShards.noteStop(actor) : undefined;
    if (shards !== undefined) this.#setShards(position, shards);
    if (this.isSimulated || !this.#isJobCoordinator(actor)) return;
    // A killed worker ends with its job. The next job has a new worker of the same name.
    for (const worker of this.actors.filter(isWorker)) {
      if (this.stateOf(worker, position).status === 'down')
        this.#set(worker, position, { hasStopped: true });
    }
  }

  #stepped(sim: Simulation, event: Transition, position: number): void {
    const { actor, at, from, to } = event;
    const snapshot = sim.state(actor) as { readonly value: StateValue };
    const clock = sim.actor(actor).clock.now();
    this.ownSteps.recorded(event);
    const step = this.#step as Observation;
    this.#noteMove(event, position, actorMove(event, step));
    if (this.#isJobCoordinator(actor)) {
      for (const [task, move] of taskMoves(step)) this.moves.noteStep(task, position, move);
    }
    this.moves.noteSnapshot(actor, position, this.#isBuiltIn(actor) ? snapshot : { value: to });
    if (!this.#isBuiltIn(actor) && !this.#charts.has(actor)) {
      const { machine } = snapshot as AnyMachineSnapshot;
      this.#noteChart(actor, machine.id, JSON.stringify(chartModel(machine)));
    }
    if (isFamily(snapshot)) this.#set(actor, position, { members: NO_MEMBERS });
    const previous = this.#tracks.get(actor)?.last?.snapshot;
    const own = isOwnSnapshot(previous) ? previous.ownRaft : undefined;
    if (isOwnSnapshot(snapshot))
      this.entries.viewed(actor, own?.view?.log, snapshot.ownRaft.view?.log ?? EMPTY_LOG);
    else if (event.event === 'propose') this.#proposed(actor, snapshot);
    this.#set(actor, position, { value: to, snapshot, clockAheadMicros: clock - at });
    this.#markElectionOrCommit(
      event,
      position,
      from === null ? undefined : (own?.role ?? roleOf(from)),
      snapshot,
    );
  }

  #proposed(actor: Address, snapshot: unknown): void {
    const [before, now] = [this.#tracks.get(actor)?.last?.snapshot, snapshot].map(raftNodeOf);
    if (before === undefined || now === undefined) return;
    this.entries.taken(actor, before.lastIndex, now.lastIndex, now.term);
  }

  /** Handles a transition on threads, where the snapshot arrives later in a `state` event. */
  #steppedOnThread(event: Transition, position: number): void {
    const { actor, from, to } = event;
    const state = this.#tracks.get(actor)?.last;
    // Ignore a late event from an incarnation that has already exited.
    if (state !== undefined && state.status === 'down' && from !== null) return;
    this.#noteMove(event, position, event);
    // A built-in actor's role must agree with its context, so both change with the next sample.
    const change = this.#isBuiltIn(actor) ? {} : { value: to };
    const isNew = from === null || state === undefined;
    this.#set(actor, position, isNew ? { value: to, status: 'up' } : change);
  }

  #sampled(event: Extract<TraceEvent, { type: 'state' }>, position: number): void {
    const { actor, incarnation, machine, value, context, shown, clockAheadMicros = 0 } = event;
    const before = this.#tracks.get(actor)?.last ?? NOT_STARTED;
    const members = membersIn(shown);
    // A partition may report while another one keeps the family down.
    if (members !== undefined) this.#set(actor, position, { members });
    // Ignore stale samples, unless the actor stopped normally: a new actor may then reuse its name.
    if (!before.hasStopped) {
      if (incarnation < before.incarnation) return;
      if (incarnation === before.incarnation && before.status === 'down') return;
    }
    this.#addName(actor);
    const snapshot = { value, context, machine: { id: machine }, shown };
    // The moves of a family are those of its members.
    if (members === undefined) {
      this.moves.noteSnapshot(actor, position, this.#isBuiltIn(actor) ? snapshot : { value });
    }
    const status = before.status === 'down' ? 'up' : before.status;
    const lifecycle = { status, hasStopped: false, incarnation };
    this.#set(actor, position, {
      ...lifecycle,
      value,
      snapshot,
      sampledAt: event.at,
      clockAheadMicros,
    });
    this.#markElectionOrCommit(
      event,
      position,
      before.value === null ? undefined : roleOf(before.value),
      snapshot,
    );
    const shards = this.#threadShards.note(actor, snapshot);
    if (shards !== undefined) this.#setShards(position, shards);
  }

  /** Adds a mark if the transition elected a leader or committed entries. */
  #markElectionOrCommit(
    event: TraceEvent,
    position: number,
    before: Role | undefined,
    snapshot: { readonly value: StateValue },
  ): void {
    const { actor } = event;
    if (!this.#isBuiltIn(actor)) return;
    const node = raftNodeOf(snapshot);
    const isLeader = (node?.role ?? roleOf(snapshot.value)) === 'leader';
    if (before !== undefined && isLeader && before !== 'leader') {
      const term = node === undefined ? '' : ` of term ${node.term}`;
      this.#mark('election', event, position, `${actor} becomes leader${term}`);
    }
    if (node === undefined) return;
    const index = node.commitIndex;
    const entries = this.#newlyCommitted(actor, index);
    if (entries === 0) return;
    const text = `${actor} commits up to ${index}`;
    this.marks.add({ kind: 'commit', position, at: event.at, actor, text, entries, index });
  }

  /** Advances the group's commit index and returns the number of newly committed entries. */
  #newlyCommitted(actor: Address, index: number): number {
    const group = groupPrefix(actor);
    // On threads, do not count the entries committed before the recording started.
    const before = this.#committed.get(group) ?? (this.#sim === undefined ? index : 0);
    this.#committed.set(group, Math.max(index, before));
    return Math.max(0, index - before);
  }

  #mark(kind: MarkKind, event: TraceEvent, position: number, text: string): void {
    this.marks.add({ kind, position, at: event.at, actor: event.actor, text });
  }

  #set(actor: Address, position: number, change: Partial<ActorState>): void {
    let track = this.#tracks.get(actor);
    if (track === undefined) {
      track = new Track();
      this.#tracks.set(actor, track);
      // On threads, actors appear in arbitrary order, so sort them by name.
      if (!this.#sim) this.#tracks = new Map([...this.#tracks].sort(([a], [b]) => byName(a, b)));
    }
    track.set(position, { ...(track.last ?? NOT_STARTED), ...change });
  }

  #noteChart(actor: Address, id: string, text: string): void {
    const known = [...this.#charts.values()].find((it) => it.text === text);
    this.#charts.set(actor, known ?? { id, text });
  }

  #setShards(position: number, overview: ShardsOverview): void {
    this.#shards.set(position, overview);
    this.moves.noteShards(position, overview, this.#shardMoves.splice(0));
  }
}

function isFamily(snapshot: unknown): boolean {
  return (snapshot as Partial<AnyMachineSnapshot>).tags?.has?.(FAMILY_TAG) === true;
}
