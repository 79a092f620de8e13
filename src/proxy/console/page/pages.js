// Shows one page at a time. The address names a section, and each section lists the pages that have it.
import {byId} from './elements.js';

const pagesOf = (section) => section?.dataset.pages?.split(' ') ?? [];

export function currentPage(seesCluster) {
  const named = byId(location.hash.slice(1));
  const isAllowed = named && (seesCluster || !named.classList.contains('of-cluster'));
  return (isAllowed && pagesOf(named)[0]) || (seesCluster ? 'health' : 'query');
}

export function showPage(page) {
  document.body.dataset.page = page;
  for (const section of document.querySelectorAll('main section')) section.classList.toggle('elsewhere', !pagesOf(section).includes(page));
  for (const link of document.querySelectorAll('nav a')) link.ariaCurrent = link.hash === `#${page}` ? 'page' : null;
}
