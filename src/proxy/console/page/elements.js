// Builds elements. Strings always become text nodes, so stored text cannot become markup.

export const byId = (id) => document.getElementById(id);

export function element(tag, attributes = {}, ...children) {
  const made = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.append(...children.flat());
  return made;
}

// Text from users. It keeps its direction to itself, and characters that would reorder their neighbours become visible.
export function stored(text) {
  const escape = (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return element('bdi', {dir: 'ltr'}, text.replace(/[\u202a-\u202e\u2066-\u2069]/g, escape));
}

export function table(titles, rows, whenEmpty) {
  if (rows.length === 0) return element('p', {class: 'hint'}, whenEmpty);
  return element('table', {},
    element('thead', {}, element('tr', {}, titles.map((title) => element('th', {scope: 'col'}, title)))),
    element('tbody', {}, rows.map((cells) => element('tr', {}, cells.map((cell) => element('td', {}, cell))))));
}

// Changes only what differs, so that focus, selection and open menus survive a refresh.
export function show(parent, ...wanted) {
  const next = wanted.flat().map((child) => (typeof child === 'string' ? document.createTextNode(child) : child));
  while (parent.childNodes.length > next.length) parent.lastChild.remove();
  next.forEach((child, i) => {
    const present = parent.childNodes[i];
    if (!present) {
      parent.append(child);
    } else if (present.nodeName !== child.nodeName || present.dataset?.key !== child.dataset?.key) {
      present.replaceWith(child);
    } else if (child.nodeType === Node.TEXT_NODE) {
      if (present.data !== child.data) present.data = child.data;
    } else {
      copyAttributes(child, present);
      show(present, [...child.childNodes]);
    }
  });
}

function copyAttributes(from, to) {
  for (const {name} of [...to.attributes]) if (!from.hasAttribute(name)) to.removeAttribute(name);
  for (const {name, value} of from.attributes) {
    // The page's security policy forbids setting the attribute.
    if (name === 'style') to.style.cssText = value;
    else if (to.getAttribute(name) !== value) to.setAttribute(name, value);
  }
}

// Gives the element the colour of a collection.
export function coloured(target, collectionId) {
  target.style.setProperty('--hue', (165 + 137 * (collectionId - 1)) % 360);
  return target;
}

export const count = (number) => Math.round(Number(number)).toLocaleString('en');
export const plural = (number, noun) => `${count(number)} ${noun}${Number(number) === 1 ? '' : 's'}`;

export function bytes(number) {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  const power = Math.min(units.length - 1, Math.floor(Math.log10(Math.max(1, Number(number))) / 3));
  return `${(Number(number) / 1000 ** power).toFixed(power === 0 ? 0 : 1)} ${units[power]}`;
}

export function duration(ms) {
  if (ms >= 7_200_000) return `${(ms / 3_600_000).toFixed(1)} h`;
  if (ms >= 120_000) return `${Math.round(ms / 60_000)} min`;
  if (ms >= 1000) return `${(ms / 1000).toFixed(1)} s`;
  return `${Number(ms.toPrecision(ms < 100 ? 2 : 3))} ms`;
}

// As `terrane restore --to` reads it.
export const moment = (ms) => new Date(Number(ms)).toISOString();
