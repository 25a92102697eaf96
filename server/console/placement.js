// Where the replicas and leaders are, which moves remain, and what puts them at risk.
import {counted, h, number, show, table} from './dom.js';
import {store} from './store.js';

const MAP_GROUP = 65535;
const MOVES_SHOWN = 100;

// NODE_PLACEMENT_STATE_ACTIVE becomes "active", and MOVE_REASON_ZONE_SPREAD "zone spread".
const words = (name) => String(name).replace(/^(NODE_PLACEMENT_STATE|MOVE_REASON)_/, '').replace('_', ' ').toLowerCase();

function summary(report) {
  const running = report.moves.filter((move) => move.active).length;
  const under = report.under_replicated_shards.length;
  const facts = [
    report.paused && 'Rebalancing is paused.',
    report.split && `Splitting: ${report.shards} of ${report.wanted_shards} shards; ${report.split.description}.`,
    report.moves.length > 0 &&
      `${counted(running, 'move', 'moves')} running, ${number(report.moves.length - running)} planned.`,
    report.leader_moves > 0 && `${counted(report.leader_moves, 'leader', 'leaders')} to move.`,
    under > 0 && `${counted(under, 'shard is', 'shards are')} under-replicated.`,
  ];
  const tone = report.balanced ? 'good' : under > 0 ? 'bad' : 'warn';
  return h('p', {class: 'sentence', id: 'balance'},
    h('strong', {class: tone}, report.balanced ? 'Balanced. ' : 'Not balanced. '), facts.filter(Boolean).join(' '));
}

function settings(report) {
  return h('p', {class: 'quiet'},
    `Replication factor ${report.replication_factor}, cluster version ${report.cluster_version}. `,
    `${counted(report.shards, 'shard', 'shards')}, split ${report.auto_split ? 'automatically' : 'only on request'}. `,
    `The map group is on ${report.map_nodes.join(', ')}, `,
    report.map_leader ? `led by ${report.map_leader}.` : 'and has no leader.');
}

function warnings(report) {
  const all = [...report.warnings];
  if (report.mass_failure) all.unshift('so many nodes are down that their replicas are not replaced automatically');
  if (report.split?.remedy) all.push(`${report.split.description}; ${report.split.remedy}`);
  return all.length > 0 && h('ul', {class: 'problems', id: 'warnings'}, all.map((text) => h('li', null, text)));
}

function nodeRow(node) {
  const state = words(node.state);
  const notes = [state, !node.storage && 'no storage', !node.alive && 'down'].filter(Boolean).join(', ');
  const tone = !node.alive ? 'bad' : state === 'active' ? undefined : 'warn';
  return [h('strong', null, node.name), node.zone || '–', h('span', {class: tone}, notes), number(node.replicas),
    number(node.planned_replicas), number(node.leaders)];
}

const moveRow = (move) => [move.shard === MAP_GROUP ? 'map' : String(move.shard), move.from || '–', move.to || '–',
  words(move.reason), move.active ? 'running' : 'planned'];

export function placement(place) {
  const top = h('section', {'aria-live': 'polite'});
  const nodes = h('section', {id: 'placed'});
  const moves = h('section', {id: 'moves'});
  place.append(top, nodes, moves);
  return () => {
    const report = store.placement;
    if (report === null) return;
    show(top, summary(report), settings(report), warnings(report));
    show(nodes, h('h2', null, 'Nodes'), table(['Node', 'Zone', 'State', '#Replicas', '#After moves', '#Leaders'],
      report.nodes.filter((node) => words(node.state) !== 'removed').map(nodeRow)));
    const hidden = report.moves.length - MOVES_SHOWN;
    show(moves, h('h2', null, 'Moves'), report.moves.length === 0
      ? h('p', {class: 'quiet'}, 'No replica needs to move.')
      : table(['Shard', 'From', 'To', 'Reason', 'State'], report.moves.slice(0, MOVES_SHOWN).map(moveRow)),
    hidden > 0 && h('p', {class: 'quiet'}, `And ${number(hidden)} more.`));
  };
}
