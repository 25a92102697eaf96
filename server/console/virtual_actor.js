// Draws one virtual actor. virtual.js reads its data, and handles its buttons.
import {bytes, h, number, span, table} from './dom.js';

// The events and dead letters that are shown at once.
export const ROWS = 20;
const MAX_CHARACTERS = 20000;

const time = (ms) => new Date(Number(ms)).toLocaleString('sv');
const cut = (text) => (text.length > MAX_CHARACTERS ? `${text.slice(0, MAX_CHARACTERS)}…` : text);
const shortName = (type) => h('span', {title: type}, type.split('.').pop());
const button = (text, attributes) => h('button', {type: 'button', ...attributes}, text);
const undecoded = ({size_bytes}) => h('span', {class: 'quiet'}, `${bytes(size_bytes)}, not decoded`);
const payload = (stored) => [shortName(stored.type), ' ', stored.json ? h('code', null, cut(stored.json)) : undecoded(stored)];

function figures(actor) {
  const figure = (name, value) => h('div', null, h('dt', null, name), h('dd', null, value));
  const otherwise = actor.host_error ? 'unknown' : 'inactive';
  return h('dl', {class: 'figures'}, figure('Shard', actor.shard), figure('Owner', actor.owner || 'none'),
    figure('Host', actor.host || h('span', {class: 'bad'}, 'none')), figure('Status', actor.active ? 'active' : otherwise),
    actor.durable && figure('Version', number(actor.version)));
}

function state({state: stored, written_ms: written, journal}) {
  if (!stored) return h('p', {class: 'quiet'}, journal ? 'No snapshot yet.' : 'No state is stored.');
  return [h('p', {class: 'quiet'}, `${stored.type}, schema version ${stored.schema_version}, ${bytes(stored.size_bytes)}`,
    journal ? `, as of event ${number(journal.snapshot)}` : '', `. Last commit: ${time(written)}.`),
  stored.json ? h('pre', {class: 'mono', tabindex: 0}, cut(JSON.stringify(JSON.parse(stored.json), null, 2))) : undecoded(stored)];
}

function queues({inbox, outbox}) {
  const row = (name, queue) => [name, number(queue.size), queue.size > 0 ? span(queue.oldest_age_ms / 1000) : '',
    number(queue.failures), h('span', {class: 'bad'}, queue.last_error)];
  return table(['Queue', '#Messages', '#Oldest', '#Failures', 'Last error'], [row('Inbox', inbox), row('Outbox', outbox)]);
}

function reminders(actor) {
  const repeats = ({cron, zone, interval_ms: ms}) => {
    if (cron) return `${cron} (${zone})`;
    return Number(ms) === 0 ? 'once' : `every ${ms % 1000 === 0 ? span(ms / 1000) : `${number(ms)} ms`}`;
  };
  return table(['Name', 'Message', 'Due', 'Repeats'],
    actor.reminders.map((each) => [h('code', null, each.name), shortName(each.message), time(each.due_ms), repeats(each)]));
}

function journalPage({first, last}, events) {
  const [from, to] = [events[0], events.at(-1)].map((entry) => Number(entry?.sequence));
  return [table(['#Number', 'Time', 'Event'], events.map((entry) => [number(entry.sequence), time(entry.time_ms), payload(entry.event)])),
    h('p', {class: 'bar'}, h('span', {class: 'quiet'}, `Events ${number(first)} to ${number(last)} are kept.`),
      from > Number(first) && button('Older', {'data-events': Math.max(Number(first), from - ROWS)}),
      to < Number(last) && [button('Newer', {'data-events': to + 1}), button('Newest', {'data-events': 'newest'})])];
}

function deadLetters(count, letters, admin) {
  const actions = (which, suffix = '') => admin && h('span', {class: 'bar'},
    button(`Replay${suffix}`, {'data-replay': which}), button(`Discard${suffix}…`, {class: 'danger', 'data-discard': which}));
  const sender = (letter) => letter.sender || (letter.reminder ? `reminder ${letter.reminder}` : 'a client');
  return [table(['#Number', 'Message', 'Failure', ''], letters.map((letter) => [letter.number,
    [payload(letter.message), h('div', {class: 'quiet'}, `from ${sender(letter)}`)],
    [h('span', {class: 'bad'}, letter.error), h('div', {class: 'quiet'}, time(letter.failed_ms))], actions(letter.number)])),
  letters.length < count && h('p', {class: 'quiet'}, `The oldest ${letters.length} of ${number(count)} are shown.`),
  h('p', null, actions('all', ' all') || h('span', {class: 'quiet'}, 'Replaying needs the admin permission.'))];
}

export function actorDetails({described: actor, events, letters}, admin) {
  const part = (id, title, content) => h('div', {id}, h('h3', null, title), content);
  const head = [figures(actor), actor.host_error && h('p', {class: 'bad'}, `The host did not answer: ${actor.host_error}`)];
  if (!actor.durable) return [...head, h('p', {class: 'quiet'}, 'This type keeps its state only in memory.')];
  return [...head, part('state', 'State', state(actor)), part('queues', 'Queues', queues(actor)),
    letters.length > 0 && part('dead-letters', 'Dead letters', deadLetters(actor.dead_letters, letters, admin)),
    actor.reminders.length > 0 && part('reminders', 'Reminders', reminders(actor)),
    actor.journal && part('journal', 'Events', journalPage(actor.journal, events))];
}
