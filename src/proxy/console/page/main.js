// Logs in, and refreshes the page every second.
import {showPlan, showQueries} from './advice.js';
import {call, hasToken, logIn, logOut} from './api.js';
import {showLoad} from './charts.js';
import './documents.js';
import {byId, show, stored} from './elements.js';
import {showBackups, showHealth} from './health.js';
import {showJobs} from './jobs.js';
import {askForCollections, hasEnded, onOtherCollections, showCollections, showMoves, showOperations} from './lists.js';
import {showMap} from './map.js';
import {showNodeHistory, showNodes} from './nodes.js';
import {currentPage, showPage} from './pages.js';
import {showReplicas} from './replicas.js';

const SHOWN_MOVES = 12;
const SHOWN_QUERIES = 8;
const BETWEEN_SLOW_PARTS_MS = 5000;
const PATIENCE_MS = 1500;  // longer than an election
let timer;
let seesCluster = false;
let refreshing = false;
let wantedAgain = false;
let slowPartsAt = -Infinity;

function setTheme(theme) {
  document.documentElement.dataset.theme = theme;
}

function setVisible(selector, visible) {
  for (const part of document.querySelectorAll(selector)) part.hidden = !visible;
}

// Without the ways back of reversible moves, which the moves themselves show.
const askForMoves = async () => (await call('ListMigrations')).migrations.filter((move) => Number(move.reverses) === 0);

// The running moves first, with their progress; then the newest ones.
function recentMoves(migrations) {
  migrations.sort((a, b) => hasEnded(a) - hasEnded(b) || b.id - a.id);
  return Promise.all(migrations.slice(0, SHOWN_MOVES)
    .map((migration) => (hasEnded(migration) ? {migration} : call('ShowMigration', {id: migration.id}))));
}

// Without a right to the whole cluster, the user sees those of the first listed database.
async function askForQueries(me, collections) {
  const scope = me.actions.includes('collStats') ? '' : collections[0]?.collection.name.split('.')[0] ?? '';
  try {
    return await call('ListQueries', {scope, order: byId('order').value, limit: SHOWN_QUERIES});
  } catch (error) {
    if (error.code === 'PERMISSION_DENIED') return null;
    throw error;
  }
}

async function refreshCollections() {
  const list = await askForCollections();
  showCollections(list);
  return list.collections;
}

// Each page asks only for what it shows. `status` is missing for a user who may not see the cluster.
const PAGES = {
  async health({status, withSlowParts}) {
    showBackups(status);
    if (!withSlowParts) return;
    showLoad(...await Promise.all([call('GetLoad'), askForMoves()]));
  },
  async nodes({status, withSlowParts}) {
    showNodes(status);
    showReplicas(status);
    if (withSlowParts) showNodeHistory(status.nodes.length === 0 ? [] : (await call('ListNodeHistory')).events);
  },
  async map({me, status}) {
    const collections = await refreshCollections();
    const mayMove = me.actions.includes('moveChunk');
    const among = me.actions.includes('collStats') || mayMove ? collections.map((info) => info.collection.name) : [];
    showMap(status.shards, among.length === 0 ? [] : (await call('ListChunks', {among})).chunks, mayMove);
  },
  async jobs({me}) {
    const [{jobs}, migrations] = await Promise.all([call('ListJobs', {withEnded: true}), askForMoves()]);
    const mayMove = me.actions.includes('moveChunk');
    showJobs(jobs, mayMove);
    showMoves(await recentMoves(migrations), mayMove);
  },
  async balancer({withSlowParts}) {
    if (withSlowParts) showPlan(...await Promise.all([call('GetPlan'), call('ListHistory')]));
  },
  async queries({me, withSlowParts}) {
    showOperations((await call('ListOperations')).operations);
    if (withSlowParts) showQueries(await askForQueries(me, await refreshCollections()));
  },
  query: refreshCollections,
};

async function refreshAll() {
  const me = await call('WhoAmI');
  seesCluster = me.actions.includes('serverStatus') || me.actions.includes('listShards');
  const withSlowParts = performance.now() - slowPartsAt >= BETWEEN_SLOW_PARTS_MS;
  if (withSlowParts) slowPartsAt = performance.now();
  const page = currentPage(seesCluster);
  show(byId('user'), me.database ? `${me.name}@${me.database}` : me.name);
  byId('logout').hidden = !hasToken();
  setVisible('.with-login', true);
  setVisible('.of-cluster', seesCluster);
  showPage(page);
  const status = seesCluster ? await call('Status') : undefined;
  if (status) showHealth(status);
  await PAGES[page]({me, status, withSlowParts});
}

const isPartial = () => document.body.classList.contains('partial');

// Shows what the proxy itself sees, if the metadata service has no leader. Returns whether it does.
async function showSurvivors(isWanted = () => true) {
  const {status, metadataHasLeader} = await call('SurveyReplicas');
  if (metadataHasLeader || !isWanted()) return false;
  document.body.classList.add('partial');
  setVisible('.with-login, .of-cluster', true);
  showHealth(status);
  showReplicas(status);
  return true;
}

// Calls to a metadata service without a leader fail only after 10 s, so the page does not wait for that.
async function refreshOrSurvey() {
  if (isPartial() && await showSurvivors()) return;
  let done = false;
  const survey = setTimeout(() => showSurvivors(() => !done).catch(() => {}), PATIENCE_MS);
  try {
    await refreshAll();
    done = true;
    document.body.classList.remove('partial');
  } catch (error) {
    if (error.code === 'UNAUTHENTICATED' || !await showSurvivors().catch(() => false)) throw error;
  } finally {
    clearTimeout(survey);
  }
}

function askForLogin(why) {
  show(byId('login-error'), hasToken() ? stored(why) : '');
  logOut();
  setVisible('.with-login, #logout', false);
  show(byId('user'));
  byId('login').hidden = false;
  byId('login').elements.user.focus();
}

async function refresh() {
  // One at a time, so that an old answer cannot replace a newer one.
  wantedAgain = refreshing;
  if (refreshing) return;
  refreshing = true;
  clearTimeout(timer);
  try {
    if (!document.hidden) await refreshOrSurvey();
    show(byId('silence'));
  } catch (error) {
    if (error.code === 'UNAUTHENTICATED') return askForLogin(error.message);
    show(byId('silence'), 'This page shows the last known state, because: ', stored(error.message),
      '. Check that the proxy and most metadata nodes are running.');
  } finally {
    refreshing = false;
  }
  timer = setTimeout(refresh, wantedAgain ? 0 : 1000);
}

function refreshWithSlowParts() {
  slowPartsAt = -Infinity;
  refresh();
}

onOtherCollections(refresh);
for (const choice of [byId('span'), byId('order')]) choice.addEventListener('change', refreshWithSlowParts);

addEventListener('hashchange', () => {
  const page = currentPage(seesCluster);
  showPage(page);
  byId(page).focus({preventScroll: true});
  refreshWithSlowParts();
});

byId('login').addEventListener('submit', async (event) => {
  event.preventDefault();
  const {user, password} = event.target.elements;
  try {
    await logIn(user.value, password.value);
    event.target.reset();
    event.target.hidden = true;
    refresh();
  } catch (error) {
    show(byId('login-error'), stored(error.message));
    password.select();
  }
});

byId('logout').addEventListener('click', () => {
  logOut();
  location.reload();
});

byId('theme').addEventListener('click', () => {
  localStorage.setItem('theme', document.documentElement.dataset.theme === 'dark' ? 'light' : 'dark');
  setTheme(localStorage.getItem('theme'));
});

setTheme(localStorage.getItem('theme') ?? (matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light'));
refresh();
