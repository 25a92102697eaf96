// What has happened, the latest first.
import {h, show, table} from './dom.js';
import {store} from './store.js';

const SHOWN = 300;
const KINDS = {
  EVENT_KIND_MEMBER: 'membership',
  EVENT_KIND_PROBLEM_BEGAN: 'problems',
  EVENT_KIND_PROBLEM_ENDED: 'problems',
  EVENT_KIND_ACTOR_FAILED: 'actor failures',
  EVENT_KIND_STALL: 'actor stalls',
  EVENT_KIND_COPY: 'replicas and snapshots',
  EVENT_KIND_ELECTION: 'elections',
  EVENT_KIND_CONFIGURATION: 'Raft configuration changes',
  EVENT_KIND_SNAPSHOT: 'replicas and snapshots',
  EVENT_KIND_PLACEMENT: 'moves and placement',
};
const BAD = ['EVENT_KIND_PROBLEM_BEGAN', 'EVENT_KIND_ACTOR_FAILED'];

export function events(place) {
  const kind = h('select', {id: 'kind'}, h('option', {value: ''}, 'all events'),
    [...new Set(Object.values(KINDS))].map((name) => h('option', null, name)));
  const list = h('section', {id: 'events'});
  place.append(h('section', null, h('h2', null, 'Events'), h('form', {onsubmit: (event) => event.preventDefault()},
    h('label', null, 'Show', kind))), list);
  const draw = () => {
    const wanted = store.events.filter((event) => !kind.value || KINDS[event.kind] === kind.value);
    show(list, table(['time', 'node', 'subject', 'event'], wanted.slice(-SHOWN).reverse().map((event) => [
      new Date(event.time).toLocaleString('sv'), event.node, event.subject,
      h('span', {class: BAD.includes(event.kind) ? 'bad' : undefined}, event.text),
    ])));
  };
  kind.addEventListener('change', draw);
  return (topic) => {
    if (topic === undefined || topic === 'events') draw();
  };
}
