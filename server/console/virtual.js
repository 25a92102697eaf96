// Virtual actors: the types, the stored actors of one type, and one actor with its dead letters. Looking activates nothing.
import {ask, bytes, counted, h, number, show, table} from './dom.js';
import {canMonitor} from './session.js';
import {ROWS, actorDetails} from './virtual_actor.js';

const PACE = 2000;
const PAGE = 50;

const api = (what, parameters = {}, options) => ask(`/api/v1/virtual/${what}?${new URLSearchParams(parameters)}`, options);

function typeRow(type) {
  return [h('button', {type: 'button', class: 'link mono', 'data-type': type.name}, type.name),
    type.durable ? 'durable' : 'in memory', number(type.active),
    bytes(type.hosts.reduce((sum, host) => sum + Number(host.active_bytes), 0)),
    type.hosts.map((host) => `${host.node} (${number(host.active)})`).join(', '),
    h('span', {title: type.messages.map((each) => `${each.name} ${each.json_template}`).join('\n')},
      type.messages.map((each) => each.name.split('.').pop()).join(', '))];
}

// `eventsFrom` is null for the newest events.
async function readActor({actor, eventsFrom}) {
  const described = await api('describe', {actor});
  const from = eventsFrom ?? Math.max(1, Number(described.journal?.last) - ROWS + 1);
  const [events, letters] = await Promise.all([described.journal && api('events', {actor, from, page_size: ROWS}),
    described.dead_letters > 0 && api('dead_letters', {actor, page_size: ROWS})]);
  return {described, events: events?.events ?? [], letters: letters?.dead_letters ?? []};
}

export function virtual(place, user) {
  const types = h('section', {id: 'types', hidden: !canMonitor(user)});
  const wanted = h('input', {id: 'wanted', autocomplete: 'off', spellcheck: 'false'});
  const says = h('p', {class: 'answer', id: 'listed', role: 'status'});
  const names = h('ul', {class: 'tree', id: 'names'});
  const more = h('button', {type: 'button', id: 'more', hidden: true}, 'Load more');
  const details = h('div');
  const result = h('p', {class: 'answer', id: 'replayed', role: 'status'});
  const shown = h('section', {id: 'actor', hidden: true}, details, result);
  const question = h('p', {id: 'question'});
  const discardNow = h('button', {type: 'button', class: 'danger', id: 'discard-now'}, 'Discard');
  const confirm = h('dialog', {'aria-labelledby': 'question'}, question,
    h('div', {class: 'bar'}, h('button', {type: 'button', onclick: () => confirm.close()}, 'Cancel'), discardNow));
  place.append(types, h('div', {class: 'split'},
    h('section', null, h('h2', null, 'Stored actors'),
      h('form', {role: 'search', onsubmit: search},
        h('label', null, 'A type, or TYPE:ID', wanted), h('button', {type: 'submit', class: 'main'}, 'Show')),
      says, names, more),
    shown), confirm);

  function tell(where, text, kind = '') {
    where.className = `answer ${kind}`;
    where.textContent = text;
  }

  async function readTypes() {
    const found = await api('types');
    show(types, h('h2', null, 'Types'),
      found.types.length > 0 ? table(['Type', 'State', '#Active', '#Memory', 'Hosts', 'Messages'], found.types.map(typeRow))
        : h('p', {class: 'quiet'}, 'No live node hosts virtual actors.'),
      found.unreachable_nodes.length > 0 && h('p', {class: 'bad'}, `Unreachable: ${found.unreachable_nodes.join(', ')}`));
  }

  let listings = 0;  // only the latest one is shown
  // Shows the first page, or adds the one of this token.
  async function list(type, token = '') {
    const listing = ++listings;
    more.hidden = true;
    if (!token) names.replaceChildren();
    try {
      const page = await api('actors', {type, page_size: PAGE, page_token: token});
      if (listing !== listings) return;
      names.append(...page.actors.map((actor) =>
        h('li', null, h('button', {type: 'button', class: 'link mono', 'data-actor': actor}, actor))));
      Object.assign(more, {hidden: !page.next_page_token, onclick: () => list(type, page.next_page_token)});
      if (names.children.length === 0 && more.hidden) tell(says, 'No actor has stored anything.');
      else tell(says, `${counted(names.children.length, 'actor', 'actors')}${more.hidden ? '' : ' shown, more available'}`);
    } catch (error) {
      if (listing === listings) tell(says, error.message, 'bad');
    }
  }

  let selected = null;
  let readings = 0;  // likewise
  async function readSelected() {
    if (selected === null) return;
    const reading = ++readings;
    const {actor} = selected;
    const content = await readActor(selected).then((read) => actorDetails(read, user.permissions.admin),
      (error) => [h('p', {class: 'bad'}, error.message)]);
    if (reading !== readings) return;
    show(details, h('h2', {class: 'mono'}, actor), content);
    // The buttons act on the actor that is shown, which may not yet be the one that is selected.
    shown.dataset.name = actor;
    shown.hidden = false;
  }

  async function open(actor) {
    selected = {actor, eventsFrom: null};
    tell(result, '');
    await readSelected();
    shown.scrollIntoView({block: 'nearest'});
  }

  function search(event) {
    event.preventDefault();
    if (wanted.value.includes(':')) open(wanted.value);
    else list(wanted.value.trim());
  }

  // `which` is a dead letter's number, or "all".
  async function replay(actor, which, discard) {
    try {
      const {count} = await api('replay', {actor, discard, ...(which === 'all' ? {all: true} : {number: which})}, {method: 'POST'});
      tell(result, `${discard ? 'Discarded' : 'Replayed'} ${counted(count, 'dead letter', 'dead letters')}.`, 'good');
    } catch (error) {
      tell(result, error.message, 'bad');
    }
    readSelected();
  }

  function confirmDiscard(actor, which) {
    question.replaceChildren(which === 'all' ? 'Discard all dead letters of ' : `Discard dead letter ${which} of `,
      h('code', null, actor), '? This cannot be undone.');
    discardNow.onclick = () => {
      confirm.close();
      replay(actor, which, true);
    };
    confirm.showModal();
  }

  // A refresh reuses buttons for other rows, so they carry their meaning in attributes.
  place.addEventListener('click', ({target: {dataset}}) => {
    if (dataset.type) list(wanted.value = dataset.type);
    if (dataset.actor) open(dataset.actor);
    if (dataset.replay) replay(shown.dataset.name, dataset.replay, false);
    if (dataset.discard) confirmDiscard(shown.dataset.name, dataset.discard);
    if (dataset.events) {
      selected.eventsFrom = dataset.events === 'newest' ? null : dataset.events;
      readSelected();
    }
  });

  let polling = false;
  async function poll() {
    polling = true;
    for (; place.isConnected; await new Promise((resolve) => setTimeout(resolve, PACE))) {
      // If the types cannot be read, the page says itself that the node is gone.
      if (!document.hidden) await Promise.allSettled([canMonitor(user) && readTypes(), readSelected()]);
    }
    polling = false;
  }
  return (topic) => {
    if (topic === undefined && !polling) poll();
  };
}
