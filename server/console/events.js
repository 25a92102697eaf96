// What has happened, the latest first. Routine events that follow each other are folded into one row.
import {button, counted, dateTime, h, section, show, table, unreachable} from './dom.js';
import {idOf, store} from './store.js';

const SHOWN = 300;
const KINDS = {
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
// A node's death and its return are the beginning and the end of a problem.
export const isMembership = ({kind, subject}) => kind === 'EVENT_KIND_MEMBER' || (KINDS[kind] === 'problems' && subject.startsWith('node '));
const BAD = ['EVENT_KIND_PROBLEM_BEGAN', 'EVENT_KIND_ACTOR_FAILED'];

// What a healthy cluster does by itself, in the singular and the plural.
const ROUTINE = {
  EVENT_KIND_ELECTION: ['election', 'elections'],
  EVENT_KIND_CONFIGURATION: ['replica change', 'replica changes'],
  EVENT_KIND_PLACEMENT: ['step of a shard move or split', 'steps of shard moves or splits'],
  EVENT_KIND_SNAPSHOT: ['snapshot transfer', 'snapshot transfers'],
  EVENT_KIND_STALL: ['brief internal stall', 'brief internal stalls'],
};

function isRoutine({kind, subject, text}) {
  // Not a change to the settings of a node or of the cluster.
  if (kind === 'EVENT_KIND_PLACEMENT') return /^(shard\/|map$)/.test(subject);
  // Less than a second, and with none of the application's messages.
  if (kind === 'EVENT_KIND_STALL') return / for [\d.]+ms with (troupe::|$)/.test(text);
  return kind in ROUTINE;
}

const eventRow = (event) => [dateTime(Date.parse(event.time)), event.node, event.subject,
  h('span', {class: BAD.includes(event.kind) && 'bad'},
    event.kind === 'EVENT_KIND_STALL' ? event.text.replace(/(\d+)\.\d+ms/, '$1 ms').replace(/ with $/, '') : event.text)];

// Splits the events into runs of routine ones, and single others.
function runsOf(list) {
  const runs = [];
  for (const event of list) {
    if (isRoutine(event) && runs.length > 0 && isRoutine(runs.at(-1)[0])) runs.at(-1).push(event);
    else runs.push([event]);
  }
  return runs;
}

// A run is known by its oldest event, since it grows at the other end.
function runRows(run, opened, toggle) {
  if (!isRoutine(run[0])) return run.map(eventRow);
  const id = idOf(run.at(-1));
  const counts = Object.entries(ROUTINE).map(([kind, words]) => [run.filter((event) => event.kind === kind).length, ...words]);
  const fold = button(counts.filter(([count]) => count > 0).map((each) => counted(...each)).join(', '),
    {class: 'fold', 'aria-expanded': String(opened.has(id)), onclick: () => toggle(id)});
  return [[dateTime(Date.parse(run[0].time)), [...new Set(run.map(({node}) => node))].sort().join(', '), '', fold],
    ...(opened.has(id) ? run.slice(0, SHOWN).map(eventRow) : [])];
}

export function events(place) {
  const kind = h('select', {id: 'kind', onchange: draw}, h('option', {value: ''}, 'all events'),
    ['membership', ...new Set(Object.values(KINDS))].map((name) => h('option', null, name)));
  const list = h('div');
  place.append(section(null, 'Events', h('form', {class: 'filter'}, h('label', null, 'Show', kind)), list));
  const opened = new Set();
  const isChosen = (event) => (kind.value === 'membership' ? isMembership(event) : KINDS[event.kind] === kind.value);
  function draw() {
    const latest = store.events.toReversed();
    const rows = kind.value ? latest.filter(isChosen).slice(0, SHOWN).map(eventRow)
      : runsOf(latest).slice(0, SHOWN).flatMap((run) => runRows(run, opened, toggle));
    show(list, table(['Time', 'Node', 'Subject', 'Event'], rows, 'No such events.'),
      unreachable(store.nodes?.nodes.filter(({error}) => error).map(({name}) => name) ?? []));
  }
  function toggle(run) {
    if (!opened.delete(run)) opened.add(run);
    draw();
  }
  return (topic) => {
    if (topic === undefined || topic === 'events') draw();
  };
}
