// Parse Server with its default settings. Only DATABASE_URI changes during the trial.
import { ParseServer } from 'parse-server';

const port = Number(process.env.FREE_PORT);
await ParseServer.startApp({
  databaseURI: process.env.DATABASE_URI, appId: 'test', masterKey: 'master', maintenanceKey: 'maintenance',
  host: '127.0.0.1', port, serverURL: `http://127.0.0.1:${port}/parse`,
});
