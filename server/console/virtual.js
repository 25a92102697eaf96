// The application's actor types: who runs them, what waits for them, and what has failed. Looking activates nothing.
import {alarming, field, h, href, link, number, searchForm, section, submit, table, unreachable} from './dom.js';
import {PACE, listing} from './load.js';
import {api} from './request.js';
import {canMonitor} from './session.js';

// The Messaging page shows these.
const RESERVED = ['troupe.topic', 'troupe.state'];

const isBuiltIn = (type) => type.workers.length === 0 && type.hosts.length > 0;

// The same test as that of the CLI's completion.
export const isWorkflow = ({messages}) => ['start', 'signal', 'cancel'].every((method) => messages.some(({name}) => name === method));

export function workerCount(type) {
  return isBuiltIn(type) ? h('span', {class: 'quiet'}, 'built in') : h('span', {class: type.workers.length === 0 && 'bad'}, type.workers.length);
}

// The backlog, the dead letters and the suspended actors.
export function troubles(type) {
  if (!type.durable) return ['–', '–', '–'];
  const count = (value, kind) => [type.incomplete && h('span', {class: 'quiet', title: 'A lower bound'}, '≥ '), alarming(value, kind)];
  return [count(type.backlog, type.hosts.length === 0 ? 'bad' : ''), count(type.dead_letters, 'bad'), count(type.suspended, 'bad')];
}

// Resolves with the type and the `unreachable_nodes`, whose hosts it lacks. Resolves with undefined if the type is not
// listed, or the user may not list types.
export async function readType(name, user) {
  if (!canMonitor(user)) return undefined;
  const {types, unreachable_nodes} = await api('virtual/types');
  const type = types.find((each) => each.name === name);
  return type && {...type, unreachable_nodes};
}

export const typeListing = (title) => listing('types', title, PACE, async () => {
  const found = await api('virtual/types');
  const types = found.types.filter(({name}) => !RESERVED.includes(name)).sort((a, b) => isBuiltIn(a) - isBuiltIn(b));
  const stateOf = (type) => (!type.durable ? 'in memory' : isWorkflow(type) ? 'workflow' : 'durable');
  const row = (type) => [link('type', type.name), stateOf(type), workerCount(type), number(type.active), ...troubles(type)];
  return {content: [
    table(['Actor type', 'State', '#Workers', '#Active', '#Backlog', '#Dead letters', '#Suspended'], types.map(row),
      'No actor types yet. A type appears here when a worker or a node hosts it.'),
    unreachable(found.unreachable_nodes)]};
});

export function virtual(place, user) {
  // A pasted name often brings a space along, and a call to that name would create another actor.
  const address = (text) => href(text.includes(':') ? 'actor' : 'type', text.trim());
  if (canMonitor(user)) place.append(typeListing('Actor types').element);
  place.append(section(null, 'Find an actor',
    searchForm('A type, or TYPE:ID', field('wanted', {required: true}), address, submit('Open', {class: 'main'}))));
}
