// One virtual actor: its state, dead letters, reminders, queues and events, and a form to call it. The run of a workflow
// gets the sections of workflow_run.js and workflow_controls.js in place of the state, the events and the form.
import {act} from './action.js';
import {callForm} from './call_form.js';
import {deadLetterTable, payload, shortName, undecoded} from './dead_letters.js';
import {alarming, button, code, dateTime, figures, h, heading, link, number, period, quiet, show, span, statusLine, table} from './dom.js';
import {larger, positionOf, sequenceAt} from './gaps.js';
import {PACE, loader} from './load.js';
import {api} from './request.js';
import {canManage, canMonitor} from './session.js';
import {jsonBlock} from './value.js';
import {readType} from './virtual.js';
import {runControls} from './workflow_controls.js';
import {readRun, runView} from './workflow_run.js';

// The events and dead letters that are shown at once.
const ROWS = 20;

// The number of the event that is `count` events before the event `sequence`, or else of the oldest that is kept.
const eventBefore = (journal, sequence, count) =>
  String(larger(BigInt(journal.first), sequenceAt(journal, positionOf(journal, BigInt(sequence)) - BigInt(count))));

// `eventsFrom` is null for the newest events.
async function readActor(actor, eventsFrom) {
  const described = await api('virtual/describe', {actor});
  const from = eventsFrom ?? (described.journal && eventBefore(described.journal, described.journal.last, ROWS - 1));
  // The journal of a run holds its history, which readRun gets in a legible form.
  const hasEvents = described.journal && !described.is_run;
  const [events, letters, run] = await Promise.all([hasEvents && api('virtual/events', {actor, from, page_size: ROWS}),
    described.dead_letters > 0 && api('virtual/dead_letters', {actor, page_size: ROWS}), readRun(described)]);
  return {actor: described, events: events?.events ?? [], letters: letters?.dead_letters ?? [], run};
}

function summary(actor) {
  let status = actor.host_error ? 'unknown' : 'inactive';
  if (actor.active) status = 'active';
  if (actor.suspended) status = h('span', {class: 'bad'}, 'suspended');
  return [
    figures(!actor.is_run && ['Status', status], actor.durable && ['Backlog', alarming(actor.inbox?.size ?? 0, 'warn')],
      actor.open_requests > 0 && ['Open requests', number(actor.open_requests)],
      actor.durable && ['Dead letters', alarming(actor.dead_letters, 'bad')], ['Host', actor.host || h('span', {class: 'bad'}, 'none')],
      ['Owner', actor.owner || 'none'], ['Shard', actor.shard], actor.durable && ['Version', number(actor.version)]),
    actor.suspended && h('p', {class: 'notice'}, actor.suspended),
    actor.host_error && h('p', {class: 'bad'}, `The host did not answer: ${actor.host_error}`)];
}

function state({durable, state: stored, written_ms: written, journal}) {
  if (!durable) return quiet('This type keeps its state only in memory.');
  if (!stored) return quiet(journal ? 'No state snapshot yet.' : 'No state is stored.');
  return [stored.json ? jsonBlock(stored.json, 'state') : undecoded(stored),
    quiet(`${stored.type === 'json' ? 'JSON' : stored.type}, schema version ${stored.schema_version}`,
      journal && `, as of event ${number(journal.snapshot)}`, '. Last commit: ', dateTime(written), '.')];
}

function queues({inbox, outbox}) {
  const row = (name, queue) => [name, number(queue.size), queue.size > 0 ? span(queue.oldest_age_ms / 1000) : '',
    alarming(queue.failures, 'bad'), queue.last_error && h('span', {class: 'bad'}, queue.last_error)];
  return table(['Queue', '#Messages', '#Oldest', '#Failures', 'Last error'], [row('Inbox', inbox), row('Outbox', outbox)]);
}

// A message that its handler has postponed has an error, but no failures.
function heldUp({inbox}, skip) {
  if (!inbox?.blocked && !(inbox?.size > 0 && inbox.last_error)) return false;
  const how = inbox.blocked ? 'is blocked by' : inbox.failures > 0 ? 'is retrying' : 'has postponed';
  return h('p', {class: 'notice', id: 'held-up'},
    h('span', null, h('strong', null, `The inbox ${how} `, shortName(inbox.first_message), ': '), inbox.last_error),
    skip && button('Skip message…', {class: 'danger', onclick: () => skip(inbox.first_number)}));
}

function reminders(actor) {
  const repeats = ({cron, zone, interval_ms: ms}) => {
    if (cron) return `${cron} (${zone})`;
    return Number(ms) === 0 ? 'once' : `every ${period(ms)}`;
  };
  const due = (ms) => {
    const seconds = (ms - Date.now()) / 1000;
    return [dateTime(ms), ' ', seconds >= 0 ? h('span', {class: 'quiet'}, `in ${span(seconds)}`) : h('span', {class: 'warn'}, 'overdue')];
  };
  return table(['Name', 'Message', 'Due', 'Repeats'],
    actor.reminders.map((each) => [code(each.name), shortName(each.message),
      each.error ? h('span', {class: 'bad'}, `cannot be scheduled: ${each.error}`) : due(each.due_ms), repeats(each)]));
}

// `turnTo` takes the number of the first event to show, or null for the newest events.
function journalPage(journal, events, turnTo) {
  const {first, last} = journal;
  const [from, to] = [events[0], events.at(-1)].map((entry) => Number(entry?.sequence));
  return [table(['#Number', 'Time', 'Event'], events.map((entry) => [number(entry.sequence), dateTime(entry.time_ms), payload(entry.event)])),
    h('p', {class: 'bar'}, h('span', {class: 'quiet'}, `Events ${number(first)} to ${number(last)} are kept.`),
      from > Number(first) && button('Older', {onclick: () => turnTo(eventBefore(journal, from, ROWS))}),
      to < Number(last) && [button('Newer', {onclick: () => turnTo(to + 1)}), button('Newest', {onclick: () => turnTo(null)})])];
}

// A section that is hidden while it has no content.
function part(id, title, ...below) {
  const body = h('div');
  const element = h('section', {id, hidden: true}, h('h2', null, title), body, below);
  const draw = (content) => {
    element.hidden = !content;
    show(body, content);
  };
  return {element, draw};
}

export function virtualActor(place, user, name) {
  const manages = canManage(user, name);
  const type = name.split(':')[0];
  const changed = statusLine('changed');
  const replayed = statusLine('replayed');
  const remove = button('Delete…', {class: 'danger', id: 'delete', hidden: true, onclick: () => deleteActor()});
  const controls = runControls(name, manages && (() => deleteActor('the run, and withdraw its open steps, without any compensation: ')));
  const parts = {run: part('run', 'Workflow run'), state: part('state', 'State'), letters: part('dead-letters', 'Dead letters', replayed),
    reminders: part('reminders', 'Reminders'), queues: part('queues', 'Queues'), journal: part('journal', 'Events')};

  function deleteActor(what = 'the state, events, reminders, waiting messages and dead letters of ') {
    const question = ['Delete', what, code(name)];
    act(changed, {subject: name, doing: 'Deleting…', question}, async () => {
      const {deleted} = await api('virtual/delete', {actor: name}, {method: 'POST'});
      return [`${deleted ? 'The actor was deleted' : 'The actor has nothing stored any more'}. Its next message finds a fresh state.`, 'good'];
    });
  }
  function skipMessage(skip) {
    act(changed, {subject: name, doing: 'Skipping…', question: ['Skip', `message ${skip}, the first in the inbox of `, code(name)]}, async () => {
      const {count} = await api('virtual/replay', {actor: name, skip}, {method: 'POST'});
      return [count > 0 ? `Message ${skip} is now a dead letter.` : `Message ${skip} was a request, and its sender gets ABORTED.`, 'good'];
    });
  }
  let eventsFrom = null;
  function turnTo(from) {
    eventsFrom = from;
    described.refresh();
  }

  const described = loader(PACE, () => readActor(name, eventsFrom), ({actor, events, letters = [], run} = {}) => {
    remove.hidden = !manages || !(actor?.version > 0) || actor.is_run;
    form.hidden = Boolean(run);
    parts.run.draw(run && runView(run));
    controls.draw(run?.run);
    parts.state.draw(actor && !run && state(actor));
    parts.letters.draw(letters.length === 0 ? replayed.textContent && quiet('No dead letters.') : [deadLetterTable(letters, {actor: name}, manages, replayed),
      letters.length < actor.dead_letters && quiet(`The oldest ${letters.length} of ${number(actor.dead_letters)} are shown.`)]);
    parts.reminders.draw(actor?.reminders.length > 0 && reminders(actor));
    parts.queues.draw(actor?.inbox && actor.outbox && queues(actor));
    parts.journal.draw(actor?.journal && !actor.is_run && journalPage(actor.journal, events, turnTo));
    return actor && [summary(actor), heldUp(actor, manages && !run && skipMessage)];
  }, place);

  const form = callForm(name, canMonitor(user), async () => (await readType(type, user))?.messages);
  const title = heading(h('a', {href: '#virtual'}, 'Actors'), link('type', type), name);
  title.append(remove);
  place.append(h('section', {id: 'summary'}, title, described.element, changed), parts.run.element, controls.element, parts.letters.element,
    h('div', {class: 'columns'}, parts.state.element, form), parts.reminders.element, parts.queues.element, parts.journal.element);
}
