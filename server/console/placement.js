// Where the replicas and leaders are, which moves remain, and what puts them at risk.
import {bytes, bytesOrDash, counted, h, number, quiet, section, show, table} from './dom.js';
import {store} from './store.js';

const MAP_GROUP = 65535;
const MOVES_SHOWN = 100;
const WAITS_SHOWN = 10;

// NODE_PLACEMENT_STATE_ACTIVE becomes "active", and MOVE_REASON_ZONE_SPREAD "zone spread".
const words = (name) => String(name).replace(/^(NODE_PLACEMENT_STATE|MOVE_REASON)_/, '').replace('_', ' ').toLowerCase();

function spare({spare_bytes: count}) {
  if (count === undefined) return '–';
  return Number(count) < 0 ? h('span', {class: 'bad'}, `−${bytes(-count)}`) : bytes(count);
}

function summary(report) {
  const running = report.moves.filter((move) => move.active).length;
  const under = report.under_replicated_shards.length;
  const facts = [
    report.paused && 'Rebalancing is paused.',
    report.split && `Splitting: ${report.shards} of ${report.wanted_shards} shards; ${report.split.description}.`,
    report.moves.length > 0 &&
      `${counted(running, 'move', 'moves')} running, ${number(report.moves.length - running)} planned.`,
    report.space_waits.length > 0 && 'Work waits for disk space.',
    report.unpaced_catch_up && 'Pacing is off, so a replica may never catch up under heavy writes.',
    report.leader_moves > 0 && `${counted(report.leader_moves, 'leader', 'leaders')} to move.`,
    under > 0 && `${counted(under, 'shard is', 'shards are')} under-replicated.`,
  ];
  const tone = report.balanced ? 'good' : under > 0 ? 'bad' : 'warn';
  return h('p', {class: 'sentence', id: 'balance'},
    h('strong', {class: tone}, report.balanced ? 'Balanced. ' : 'Not balanced. '), facts.filter(Boolean).join(' '));
}

function settings(report) {
  return quiet(`Replication factor ${report.replication_factor}, cluster version ${report.cluster_version}. `,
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
    number(node.planned_replicas), number(node.leaders), bytesOrDash(node.data_bytes), spare(node), bytesOrDash(node.reserved_bytes)];
}

const shardName = (shard) => (shard === MAP_GROUP ? 'map' : String(shard));
const moveRow = (move) => [shardName(move.shard), move.from || '–', move.to || '–',
  words(move.reason), move.active ? 'running' : 'planned', bytesOrDash(move.size_bytes)];

const waitRow = (wait) => [words(wait.work), wait.work === 'RESTORE' ? '–' : shardName(wait.shard), wait.node,
  bytesOrDash(wait.needed_bytes), h('span', {class: 'bad'}, bytesOrDash(wait.missing_bytes))];

const andMore = (all, shown) => all.length > shown && quiet(`And ${number(all.length - shown)} more.`);

const spaceWaits = (waits) => waits.length > 0 && section('waits', 'Waiting for disk space',
  quiet('Free space on the node or enlarge its disk, add a node, or delete data. The work then resumes by itself.'),
  table(['Work', 'Shard', 'Node', '#Needs', '#Lacks'], waits.slice(0, WAITS_SHOWN).map(waitRow)), andMore(waits, WAITS_SHOWN));

const nodeList = (nodes) => section('placed', 'Nodes',
  table(['Node', 'Zone', 'State', '#Replicas', '#After moves', '#Leaders', '#Data', '#Spare', '#Reserved'],
    nodes.filter((node) => words(node.state) !== 'removed').map(nodeRow)));

const moveList = (moves) => section('moves', 'Moves',
  table(['Shard', 'From', 'To', 'Reason', 'State', '#Size'], moves.slice(0, MOVES_SHOWN).map(moveRow), 'No replica needs to move.'),
  andMore(moves, MOVES_SHOWN));

export const placement = (place) => () => {
  const report = store.placement;
  if (report === null) return;
  show(place, h('section', {'aria-live': 'polite'}, summary(report), settings(report), warnings(report)),
    spaceWaits(report.space_waits), nodeList(report.nodes), moveList(report.moves));
};
