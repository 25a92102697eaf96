// The Runtime view, with each node's supervision tree: who waits for what, who has failed, and why.
import {counted, field, h, mono, number, quiet, searchForm, section, show} from './dom.js';
import {PACE, loader} from './load.js';
import {api} from './request.js';

function line(actor) {
  const waiting = actor.mailbox_depth;
  return h('span', {class: 'actor'},
    mono(actor.name || `${actor.type} #${actor.id}`),
    actor.state !== 'ACTOR_STATE_RUNNING' && h('span', {class: 'warn'}, actor.state.replace('ACTOR_STATE_', '').toLowerCase()),
    h('meter', {min: 0, max: Math.max(1, actor.mailbox_capacity), value: waiting, high: actor.mailbox_capacity / 2,
      title: `Mailbox: ${waiting} of ${actor.mailbox_capacity} messages`, 'aria-label': `${counted(waiting, 'message', 'messages')} queued`}),
    h('span', {class: 'quiet'}, `${number(waiting)} queued, ${number(actor.handled)} handled`),
    actor.messages?.length > 0 && h('span', {class: 'quiet', title: actor.messages.map((m) => `${m.name} ${m.json_template}`).join('\n')},
      `accepts ${actor.messages.map((m) => m.name.split('.').pop()).join(', ')}`),
    actor.restarts > 0 && h('span', {class: 'bad restarts'}, `${counted(actor.restarts, 'restart', 'restarts')}: ${actor.last_failure}`));
}

// The actor with those below it that match, or null.
function branch(actor, wanted) {
  const below = actor.children.map((child) => branch(child, wanted)).filter(Boolean);
  const matches = !wanted || `${actor.name} ${actor.type} ${actor.last_failure}`.toLowerCase().includes(wanted);
  if (!matches && below.length === 0) return null;
  if (below.length === 0) return h('li', null, line(actor));
  return h('li', null, h('details', {open: wanted !== ''}, h('summary', null, line(actor)), h('ul', null, below)));
}

const withDescendants = (actor) => [actor, ...actor.children.flatMap(withDescendants)];

function nodeTree({node, actors: roots}, wanted) {
  const all = roots.flatMap(withDescendants);
  const total = (field) => all.reduce((sum, actor) => sum + actor[field], 0);
  const found = roots.map((actor) => branch(actor, wanted)).filter(Boolean);
  return h('section', null, h('details', {open: wanted !== ''},
    h('summary', null, h('strong', null, node), ' ', h('span', {class: 'quiet'}, `${counted(all.length, 'actor', 'actors')}, ${number(total('mailbox_depth'))} queued, `),
      h('span', {class: total('restarts') > 0 ? 'bad' : 'quiet'}, counted(total('restarts'), 'restart', 'restarts'))),
    found.length > 0 ? h('ul', {class: 'tree'}, found) : quiet('No matching actors.')));
}

export function actors(place) {
  const search = field('search', {type: 'search'});
  let tree;
  const trees = h('div', {id: 'trees'});
  const draw = (read) => {
    tree = read;
    const wanted = search.value.trim().toLowerCase();
    show(trees, tree && [tree.nodes.map((node) => nodeTree(node, wanted)),
      tree.unreachable_nodes.map((node) => section(null, node, h('p', {class: 'bad'}, 'unreachable'))),
      tree.truncated && quiet('The list is truncated. Use troupe tree to see all actors.')]);
  };
  search.oninput = () => {
    // A new filter decides afresh what is open.
    trees.replaceChildren();
    draw(tree);
  };
  place.append(section(null, 'Runtime',
    quiet('The actors that each node is made of, and the named actors of C++ applications. Virtual actors are under ',
      h('a', {href: '#virtual'}, 'Actors'), '.'),
    searchForm('Filter by name, type or failure', search, () => {}), loader(PACE, () => api('tree'), draw, place).element), trees);
}
