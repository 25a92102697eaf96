// Which shard lives where, how much it does, and which copy is behind.
import {bytes, bytesOrDash, counted, h, number, quiet, section, show, showOrHide, table} from './dom.js';
import {store} from './store.js';

const CELL = 16;
const CHARACTER_WIDTH = 8;
// In columns that are narrower than this, the shard numbers are turned on their side.
const LABEL_WIDTH = 32;
const LARGEST_SHOWN = 10;
// A copy that lacks more entries than this would have to catch up before it could lead.
const BEHIND = 64;
// Fewer calls a second than this are shown as few, also if no shard has more.
const BUSY = 40;

let chosen = null;

function heat(load, most) {
  if (load === 0) return 0;
  return Math.min(4, 1 + Math.floor((4 * load) / most));
}

const ratesOf = (shard) => store.load.get(shard.id) ?? {reads: 0, writes: 0};
const loadOf = (shard) => ratesOf(shard).reads + ratesOf(shard).writes;
const runningMoves = (id) => (store.placement?.moves ?? []).filter((move) => move.active && move.shard === id);
const underReplicated = () => store.placement?.under_replicated_shards ?? [];

function describeMove({from, to}) {
  if (from && to) return `A replica is moving from ${from} to ${to}. `;
  return to ? `A replica is being added on ${to}. ` : `The replica on ${from} is being removed. `;
}

function cell(shard, name, most, gone) {
  const copy = shard.copy_states.find((each) => each.node === name);
  const holds = copy || shard.copies.includes(name);
  if (!holds) return h('span', {class: 'cell'});
  const leads = shard.serving && shard.leader === name;
  const behind = copy && Number(copy.entries_behind) > BEHIND;
  const classes = ['cell'];
  let says = leads ? 'leader' : shard.serving ? 'follower' : 'no leader, shard unavailable';
  if (gone) {
    classes.push('gone');
    says = 'node unreachable';
  } else {
    if (leads) classes.push(`heat${heat(loadOf(shard), most)}`);
    if (!shard.serving) classes.push('leaderless');
    if (behind) classes.push('behind');
    if (behind) says += `, ${counted(copy.entries_behind, 'entry', 'entries')} behind`;
    if (leads) says += `, ${number(loadOf(shard))} requests/s`;
  }
  const moving = runningMoves(shard.id).find(({from, to}) => from === name || to === name);
  if (moving) {
    classes.push('moving');
    says += moving.to === name ? ', moving here' : ', moving away';
  }
  if (underReplicated().includes(shard.id)) {
    classes.push('under');
    says += ', shard under-replicated';
  }
  return h('button', {
    class: classes.join(' '), type: 'button', 'data-shard': shard.id, 'data-node': name,
    'aria-label': `shard ${shard.id} on ${name}: ${says}`, title: `shard ${shard.id} on ${name}: ${says}`,
    'aria-pressed': String(chosen === shard.id), tabindex: '-1',
  }, gone ? '×' : leads ? '●' : shard.serving ? '○' : '?');
}

function largestShards(all) {
  const sized = all.filter((shard) => Number(shard.size_bytes) > 0).sort((a, b) => b.size_bytes - a.size_bytes);
  return sized.length > 0 && [h('h2', null, 'Largest shards'),
    quiet('The estimated disk space of one replica, and the part of it that is history for watches and backups.'),
    table(['Shard', '#Size', '#History'],
      sized.slice(0, LARGEST_SHOWN).map((shard) => [String(shard.id), bytesOrDash(shard.size_bytes), bytesOrDash(shard.history_bytes)]))];
}

function details(shard) {
  const slots = [shard.first_slot, shard.last_slot].map((slot) => slot.toString(16).padStart(4, '0')).join('–');
  const load = ratesOf(shard);
  return [
    h('h2', {id: 'shard'}, `Shard ${shard.id}`),
    h('p', null, shard.serving
      ? `Leader ${shard.leader}, term ${shard.term}. `
      : 'No leader: the shard is unavailable. ',
    `Slots ${slots}, revision ${number(shard.revision)}. `,
    Number(shard.size_bytes) > 0 && `Size ${bytes(shard.size_bytes)}`,
    Number(shard.history_bytes) > 0 && `, including ${bytes(shard.history_bytes)} of history for watches and backups`,
    Number(shard.size_bytes) > 0 && '. ',
    `${number(load.reads)} reads/s, ${number(load.writes)} writes/s. `,
    underReplicated().includes(shard.id) && h('span', {class: 'bad'}, 'The shard is under-replicated. '),
    runningMoves(shard.id).map(describeMove)),
    table(['Replica', 'In sync', '#Lag (entries)', '#Size'], shard.copies.map((name) => {
      const copy = shard.copy_states.find((each) => each.node === name);
      return [name, copy ? (copy.ready ? 'yes' : 'no') : 'unknown', copy ? number(copy.entries_behind) : '–',
        bytesOrDash(copy?.size_bytes)];
    })),
  ];
}

// Arrows move through the cells, which are one stop for Tab.
function move(event, map) {
  const steps = {ArrowLeft: [-1, 0], ArrowRight: [1, 0], ArrowUp: [0, -1], ArrowDown: [0, 1]}[event.key];
  const from = event.target.closest('button.cell');
  if (!steps || !from) return;
  event.preventDefault();
  // A node holds only some shards, so the next cell of its row or column may be further away.
  const along = steps[0] === 0 ? 'shard' : 'node';
  const line = [...map.querySelectorAll('button.cell')].filter((each) => each.dataset[along] === from.dataset[along]);
  line[line.indexOf(from) + steps[0] + steps[1]]?.focus();
}

export function shards(place) {
  const map = h('div', {id: 'heat', onkeydown: (event) => move(event, map)});
  const about = h('section', {'aria-live': 'polite'});
  const largest = h('section', {id: 'largest'});
  const marks = ['● leader', '○ follower', 'stronger color: more requests', '? no leader', '× node unreachable',
    'thick border: lagging', 'dashed border: moving', 'red underline: under-replicated'];
  place.append(section(null, 'Replicas by node',
    quiet('Each column is a shard and each row is a node. Select a cell for details.'),
    map, h('ul', {class: 'marks'}, marks.map((mark) => h('li', null, mark)))), about, largest);
  map.addEventListener('click', (event) => {
    const button = event.target.closest('button.cell');
    if (!button) return;
    chosen = Number(button.dataset.shard);
    update();
  });
  function update() {
    const {shards: known, nodes} = store;
    if (known === null || nodes === null) return;
    const names = nodes.nodes.map((node) => node.name);
    const gone = new Set(nodes.nodes.filter((node) => node.error).map((node) => node.name));
    const most = Math.max(BUSY, ...known.shards.map(loadOf));
    const nameWidth = Math.min(0.4 * map.clientWidth, 16 + CHARACTER_WIDTH * Math.max(5, ...names.map((name) => name.length)));
    const room = Math.floor((map.clientWidth - nameWidth) / CELL);
    const columns = Math.min(64, 2 ** Math.floor(Math.log2(Math.max(8, room))), known.shards.length);
    const narrow = (map.clientWidth - nameWidth) / columns < LABEL_WIDTH;
    const bands = [];
    for (let first = 0; first < known.shards.length; first += columns) {
      const band = known.shards.slice(first, first + columns);
      const labels = band.map((shard) => h('span', {class: narrow ? 'label sideways' : 'label'}, String(shard.id)));
      bands.push(h('div', {class: 'band', 'data-columns': columns}, h('span', {class: 'node quiet'}, 'Shard'), labels, names.map((name) => [
        h('span', {class: 'node'}, name), ...band.map((shard) => cell(shard, name, most, gone.has(name)))])));
    }
    show(map, bands);
    for (const band of map.children) band.style.gridTemplateColumns = `${nameWidth}px repeat(${columns}, minmax(0, 1fr))`;
    const stop = map.querySelector('button.cell:focus') ?? map.querySelector('button.cell');
    if (stop) stop.tabIndex = 0;
    const shard = known.shards.find((each) => each.id === chosen);
    showOrHide(about, shard && details(shard));
    showOrHide(largest, largestShards(known.shards));
  }
  return update;
}
