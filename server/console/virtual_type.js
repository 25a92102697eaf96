// One actor type: its workers, its stored actors in the order of their IDs, and the dead letters of all of them. A
// workflow gets the listing of workflow_runs.js instead of that of its actors.
import {act} from './action.js';
import {deadLetterTable} from './dead_letters.js';
import {alarming, button, bytes, code, counted, dateTime, field, figures, h, heading, href, link, mono, number, quiet, searchForm, show,
  statusLine, submit, table} from './dom.js';
import {PACE, ROWS, STORED_PACE, listing, loader, refreshIn} from './load.js';
import {api, readPages} from './request.js';
import {canManage} from './session.js';
import {isWorkflow, readType, troubles, workerCount} from './virtual.js';
import {hasRuns, runListing} from './workflow_runs.js';

// Few enough to leave the actors in sight.
const DEAD_LETTERS = 10;

// A worker may be running although no node reports it: its node may be unreachable, or may have sent it away for lack of
// a quorum. The counts are unknown then too, so the page must not suggest that the type is unused.
function noHostNotice(type, forget) {
  const notice = (id, title, text, action) => h('p', {class: 'notice', id}, h('span', null, h('strong', null, title), text), action);
  if (type.unreachable_nodes.length > 0) {
    return notice('workers-unknown', 'The workers of this type are unknown. ',
      `No reachable node has one, but these nodes do not answer: ${type.unreachable_nodes.join(', ')}.`);
  }
  const unused = !type.incomplete && Number(type.backlog) + Number(type.dead_letters) === 0;
  return notice('no-worker', 'No worker hosts this type. ', 'Its messages and reminders wait until one connects.',
    forget && unused && button('Forget type…', {id: 'forget', onclick: forget}));
}

function summary(type, forget) {
  const [backlog, letters, suspended] = troubles(type);
  return [
    figures(['Workers', workerCount(type)], ['Active', number(type.active)],
      ['Memory', bytes(type.hosts.reduce((sum, host) => sum + Number(host.active_bytes), 0))],
      ...(type.durable ? [['Backlog', backlog], ['Dead letters', letters], ['Suspended', suspended]] : []),
      type.retrying > 0 && ['Retrying', alarming(type.retrying, 'warn')]),
    type.hosts.length === 0 && noHostNotice(type, forget)];
}

function hosts(type) {
  const worker = (each) => [mono(each.client || 'unnamed'), each.node, each.schema_version, dateTime(each.connected_ms)];
  const host = (each) => [each.node, number(each.active), bytes(each.active_bytes)];
  return [h('h2', null, type.workers.length > 0 ? 'Workers' : 'Hosts'),
    type.workers.length > 0 ? table(['Worker', 'Node', '#Schema version', 'Connected'], type.workers.map(worker))
      : table(['Node', '#Active', '#Memory'], type.hosts.map(host)),
    quiet('Messages: ', type.messages.map(({name}, i) => [i > 0 && ', ', h('code', {title: name}, name.split('.').pop())]))];
}

function actorListing(type) {
  const prefix = field('id-prefix', {type: 'search'});
  const attention = h('input', {id: 'attention', type: 'checkbox'});
  // A pasted name has the type in front, and often a space behind.
  const id = () => prefix.value.trim().slice(prefix.value.trim().startsWith(`${type}:`) ? type.length + 1 : 0);
  const row = (each) => [link('actor', each.actor), alarming(each.backlog, 'warn'), alarming(each.dead_letters, 'bad'),
    alarming(each.reminders, ''), Number(each.written_ms) > 0 && dateTime(each.written_ms),
    (each.suspended || each.last_error) && h('span', {class: 'bad'}, each.suspended && h('strong', null, 'Suspended. '),
      each.blocked && h('strong', null, 'Blocked. '), each.last_error)];
  const actors = listing('names', 'Actors', STORED_PACE, async (limit) => {
    const filter = {id_prefix: id(), needing_attention: attention.checked};
    const {items, more} = await readPages('virtual/actors', 'summaries', limit, {type, sorted: true, page_size: ROWS, ...filter});
    items.sort((a, b) => (a.actor < b.actor ? -1 : 1));
    const filtered = filter.id_prefix || filter.needing_attention;
    const none = more ? 'None found so far.' : filtered ? 'No stored actor matches.' : 'No actor of this type has stored anything.';
    return {more, content: [
      items.length > 0 && table(['Actor', '#Backlog', '#Dead letters', '#Reminders', 'Last commit', 'Last error'], items.map(row)),
      h('p', {class: 'quiet', id: 'listed'}, items.length > 0 ? `${counted(items.length, 'actor', 'actors')}${more ? ' shown' : ''}` : none)]};
  }, searchForm('ID, or its beginning', prefix, () => id() && href('actor', `${type}:${id()}`),
    submit('Open'), h('label', {class: 'check'}, attention, 'Only with a backlog or failures')));
  prefix.oninput = attention.onchange = actors.restartSoon;
  return actors;
}

export function virtualType(place, user, name) {
  const manages = canManage(user, `${name}:`);
  const forgotten = statusLine('forgotten');
  const replayed = statusLine('replayed');
  const hosted = h('section', {id: 'workers', hidden: true});
  const actors = actorListing(name);
  const letters = listing('dead-letters', 'Dead letters', STORED_PACE, async (limit) => {
    const rows = (limit / ROWS) * DEAD_LETTERS;
    const {items, more} = await readPages('virtual/dead_letters', 'dead_letters', rows, {type: name, page_size: rows});
    return {more, content: items.length > 0 ? deadLetterTable(items, {type: name}, manages, replayed)
      : quiet(more ? 'None found so far.' : 'No dead letters.')};
  }, replayed);
  const forget = () => act(forgotten, {subject: name, doing: 'Forgetting…', question: ['Forget', 'the type ', code(name)]}, async () => {
    await api('virtual/forget', {type: name}, {method: 'POST'});
    if (place.isConnected) location.hash = 'virtual';
    return ['The type was forgotten.', 'good'];
  });
  let foundRuns;  // asked only once, since a type that is no workflow answers with an error
  async function read() {
    const type = await readType(name, user);
    return {type, workflow: type?.messages.length > 0 ? isWorkflow(type) : await (foundRuns ??= hasRuns(name))};
  }
  const described = loader(PACE, read, ({type, workflow} = {}) => {
    if (workflow && actors.element.parentNode) {
      const runs = runListing(name).element;
      actors.element.replaceWith(runs);
      refreshIn(runs);
    }
    letters.element.hidden = type?.durable === false;
    hosted.hidden = !(type?.hosts.length > 0);
    if (!hosted.hidden) show(hosted, hosts(type));
    return type && summary(type, user.permissions.admin && forget);
  }, place);
  place.append(h('section', {id: 'summary'}, heading(h('a', {href: '#virtual'}, 'Actors'), name), described.element, forgotten),
    letters.element, actors.element, hosted);
}
