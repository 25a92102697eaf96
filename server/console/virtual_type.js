// One actor type: its workers, its stored actors in the order of their IDs, and the dead letters of all of them.
import {deadLetterActions, deadLetterTable} from './dead_letters.js';
import {alarming, api, button, bytes, confirmed, counted, dateTime, figures, h, heading, href, link, mono, number, quiet, show,
  statusLine, table, tell} from './dom.js';
import {PACE, ROWS, STORED_PACE, listing, poll, readPages} from './listing.js';
import {canManage} from './session.js';
import {readType, troubles, workerCount} from './virtual.js';

const TYPING_PAUSE = 250;
// Few enough to leave the actors in sight.
const DEAD_LETTERS = 10;

// A worker may be running although no node reports it: its node may be unreachable, or may have sent it away for lack of
// a quorum. The counts are unknown then too, so the page must not suggest that the type is unused.
function noHostNotice(type, admin) {
  const notice = (id, title, text, action) => h('p', {class: 'notice', id}, h('span', null, h('strong', null, title), text), action);
  if (type.unreachable_nodes.length > 0) {
    return notice('workers-unknown', 'The workers of this type are unknown. ',
      `No reachable node has one, but these nodes do not answer: ${type.unreachable_nodes.join(', ')}.`);
  }
  const unused = !type.incomplete && Number(type.backlog) + Number(type.dead_letters) === 0;
  return notice('no-worker', 'No worker hosts this type. ', 'Its messages and reminders wait until one connects.',
    admin && unused && button('Forget type…', {'data-forget': true}));
}

function summary(type, admin) {
  const [backlog, letters, suspended] = troubles(type);
  return [
    figures(['Workers', workerCount(type)], ['Active', number(type.active)],
      ['Memory', bytes(type.hosts.reduce((sum, host) => sum + Number(host.active_bytes), 0))],
      ...(type.durable ? [['Backlog', backlog], ['Dead letters', letters], ['Suspended', suspended]] : []),
      type.retrying > 0 && ['Retrying', alarming(type.retrying, 'warn')]),
    type.hosts.length === 0 && noHostNotice(type, admin)];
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
  const prefix = h('input', {id: 'id-prefix', type: 'search', autocomplete: 'off', spellcheck: 'false'});
  const attention = h('input', {id: 'attention', type: 'checkbox'});
  const open = (event) => {
    event.preventDefault();
    if (prefix.value) location.hash = href('actor', `${type}:${prefix.value}`);
  };
  const row = (each) => [link('actor', each.actor), alarming(each.backlog, 'warn'), alarming(each.dead_letters, 'bad'),
    alarming(each.reminders, ''), Number(each.written_ms) > 0 && dateTime(each.written_ms),
    (each.suspended || each.last_error) && h('span', {class: 'bad'}, each.suspended && h('strong', null, 'Suspended. '),
      each.blocked && h('strong', null, 'Blocked. '), each.last_error)];
  const actors = listing('names', 'Actors', STORED_PACE, async (limit) => {
    const filter = {id_prefix: prefix.value, needing_attention: attention.checked};
    const {items, more} = await readPages('virtual/actors', 'summaries', limit, {type, sorted: true, page_size: ROWS, ...filter});
    items.sort((a, b) => (a.actor < b.actor ? -1 : 1));
    const filtered = filter.id_prefix || filter.needing_attention;
    const none = more ? 'None found so far.' : filtered ? 'No stored actor matches.' : 'No actor of this type has stored anything.';
    return {more, content: [
      items.length > 0 && table(['Actor', '#Backlog', '#Dead letters', '#Reminders', 'Last commit', 'Last error'], items.map(row)),
      h('p', {class: 'quiet', id: 'listed'}, items.length > 0 ? `${counted(items.length, 'actor', 'actors')}${more ? ' shown' : ''}` : none)]};
  }, h('form', {role: 'search', class: 'filter', onsubmit: open}, h('label', null, 'ID, or its beginning', prefix),
    h('button', {type: 'submit'}, 'Open'), h('label', {class: 'check'}, attention, 'Only with a backlog or failures')));
  let typing;
  prefix.addEventListener('input', () => {
    clearTimeout(typing);
    typing = setTimeout(actors.refresh, TYPING_PAUSE);
  });
  attention.addEventListener('change', actors.refresh);
  return actors;
}

export function virtualType(place, user, name) {
  const {admin} = user.permissions;
  const manages = canManage(user, `${name}:`);
  const top = h('div');
  const forgotten = statusLine('forgotten');
  const replayed = statusLine('replayed');
  const hosted = h('section', {id: 'workers', hidden: true});
  const actors = actorListing(name);
  const letters = listing('dead-letters', 'Dead letters', STORED_PACE, async (limit) => {
    const rows = (limit / ROWS) * DEAD_LETTERS;
    const {items, more} = await readPages('virtual/dead_letters', 'dead_letters', rows, {type: name, page_size: rows});
    return {more, content: items.length > 0 ? deadLetterTable(items, manages, true)
      : quiet(more ? 'None found so far.' : 'No dead letters.')};
  }, replayed);
  place.append(h('section', {id: 'summary'}, heading(h('a', {href: '#virtual'}, 'Actors'), name), top, forgotten),
    letters.element, actors.element, hosted);

  const refreshType = poll(place, PACE, () => readType(name, user), (type) => {
    show(top, type && summary(type, admin));
    letters.element.hidden = type?.durable === false;
    hosted.hidden = !(type?.hosts.length > 0);
    if (!hosted.hidden) show(hosted, hosts(type));
  });
  const refresh = () => [refreshType, letters.refresh, actors.refresh].forEach((each) => each());
  deadLetterActions(letters.element, {type: name}, replayed, refresh);
  top.addEventListener('click', async ({target}) => {
    if (!('forget' in target.dataset) || !(await confirmed('Forget', 'the type ', h('code', null, name)))) return;
    try {
      await api('virtual/forget', {type: name}, {method: 'POST'});
      location.hash = 'virtual';
    } catch (error) {
      tell(forgotten, error.message, 'bad');
    }
  });
  return (topic) => {
    if (topic === undefined) refresh();
  };
}
