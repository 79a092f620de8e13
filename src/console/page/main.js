// Logs in, and refreshes the page every second.
import {call, hasToken, logIn, logOut} from './api.js';
import {byId, show, stored} from './elements.js';
import {showHealth, showLoad} from './health.js';
import {hasEnded, showCollections, showMoves, showOperations} from './lists.js';
import {showMap} from './map.js';

const SHOWN_MOVES = 12;
let timer;

function setTheme(theme) {
  document.documentElement.dataset.theme = theme;
}

function setVisible(selector, visible) {
  for (const part of document.querySelectorAll(selector)) part.hidden = !visible;
}

// The running moves first, with their progress; then the newest ones.
async function recentMoves() {
  const {migrations} = await call('ListMigrations');
  migrations.sort((a, b) => hasEnded(a) - hasEnded(b) || b.id - a.id);
  return Promise.all(migrations.slice(0, SHOWN_MOVES)
    .map((migration) => (hasEnded(migration) ? {migration} : call('ShowMigration', {id: migration.id}))));
}

async function refreshAll() {
  const me = await call('WhoAmI');
  const ofCluster = me.roles.filter((role) => role.database === '');
  const isAdmin = ofCluster.some((role) => role.kind === 'ADMIN');
  show(byId('user'), me.name);
  byId('logout').hidden = !hasToken();
  setVisible('.with-login', true);
  setVisible('.of-cluster', ofCluster.length > 0);
  showOperations((await call('ListOperations')).operations);
  if (ofCluster.length === 0) return showCollections((await call('ListCollections')).collections);
  showLoad(await call('Load'));
  const status = await call('Status');
  showHealth(status);
  const [{collections}, {chunks}, moves] = await Promise.all([call('ListCollections'), call('ListChunks'), recentMoves()]);
  showCollections(collections);
  showMap(status.shards, chunks, isAdmin);
  showMoves(moves, collections, isAdmin);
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
  clearTimeout(timer);
  try {
    if (!document.hidden) await refreshAll();
    show(byId('silence'));
  } catch (error) {
    if (error.code === 'UNAUTHENTICATED') return askForLogin(error.message);
    show(byId('silence'), 'This page shows the last known state, because: ', stored(error.message),
      '. Check that the proxy and most metadata nodes are running.');
  }
  timer = setTimeout(refresh, 1000);
}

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
