// Calls to the proxy, and the login with SCRAM-SHA-256. The password never leaves the browser.

export class ApiError extends Error {
  constructor(message, code) {
    super(message);
    this.code = code;
  }
}

export async function call(name, request = {}) {
  const headers = {'Content-Type': 'application/json'};
  const token = sessionStorage.getItem('token');
  if (token) headers.Authorization = `Bearer ${token}`;
  let response;
  try {
    response = await fetch(`api/${name}`, {method: 'POST', headers, body: JSON.stringify(request)});
  } catch {
    throw new ApiError('the proxy does not answer', 'UNAVAILABLE');
  }
  if (!response.ok) throw new ApiError(await response.text(), 'UNKNOWN');
  const answer = await response.json();
  if (answer.error) throw new ApiError(answer.error, answer.code);
  return answer;
}

const utf8 = (text) => new TextEncoder().encode(text);
const toBase64 = (bytes) => btoa(Array.from(new Uint8Array(bytes), (byte) => String.fromCharCode(byte)).join(''));
const fromBase64 = (text) => Uint8Array.from(atob(text), (c) => c.charCodeAt(0));
// Fields of bytes travel in base64.
export const textOf = (base64) => new TextDecoder().decode(fromBase64(base64));
export const bytesOf = (text) => toBase64(utf8(text));

async function hmac(key, text) {
  const imported = await crypto.subtle.importKey('raw', key, {name: 'HMAC', hash: 'SHA-256'}, false, ['sign']);
  return new Uint8Array(await crypto.subtle.sign('HMAC', imported, utf8(text)));
}

// SASLprep (RFC 4013): other spaces become plain ones, invisible characters go, and letters are composed.
function prepare(password) {
  return password.replace(/[\u00a0\u1680\u2000-\u200b\u202f\u205f\u3000]/g, ' ')
    .replace(/[\u00ad\u034f\u1806\u180b-\u180d\u200c\u200d\u2060\ufe00-\ufe0f\ufeff]/g, '').normalize('NFKC');
}

async function saltedPassword(password, salt, iterations) {
  const key = await crypto.subtle.importKey('raw', utf8(prepare(password)), 'PBKDF2', false, ['deriveBits']);
  return crypto.subtle.deriveBits({name: 'PBKDF2', hash: 'SHA-256', salt, iterations}, key, 256);
}

export async function logIn(user, password) {
  if (!crypto.subtle) throw new ApiError('browsers compute a login only on pages with TLS, or on localhost', 'UNKNOWN');
  const nonce = toBase64(crypto.getRandomValues(new Uint8Array(24)));
  const first = `n=${user.replaceAll('=', '=3D').replaceAll(',', '=2C')},r=${nonce}`;
  const challenge = await call('StartLogin', {message: `n,,${first}`});
  const fields = Object.fromEntries(challenge.message.split(',').map((field) => [field[0], field.slice(2)]));
  const salted = await saltedPassword(password, fromBase64(fields.s), Number(fields.i));
  const clientKey = await hmac(salted, 'Client Key');
  const exchange = `${first},${challenge.message},c=biws,r=${fields.r}`;
  const signature = await hmac(await crypto.subtle.digest('SHA-256', clientKey), exchange);
  const proof = toBase64(clientKey.map((byte, i) => byte ^ signature[i]));
  const success = await call('FinishLogin',
    {message: `c=biws,r=${fields.r},p=${proof}`, conversation: challenge.conversation});
  if (success.message !== `v=${toBase64(await hmac(await hmac(salted, 'Server Key'), exchange))}`) {
    throw new ApiError('the server does not know the password', 'UNAUTHENTICATED');
  }
  sessionStorage.setItem('token', success.token);
}

export const logOut = () => sessionStorage.removeItem('token');
export const hasToken = () => sessionStorage.getItem('token') !== null;
