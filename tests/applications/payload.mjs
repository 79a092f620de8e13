// Payload, which uses transactions only if the connection string has replicaSet=.
import assert from 'node:assert/strict';
import { mongooseAdapter } from '@payloadcms/db-mongodb';
import { buildConfig, getPayload } from 'payload';

function refuseAfterWriting({ doc }) {
  if (doc.title === 'refused') throw new Error('the hook refuses');
}

const payload = await getPayload({
  config: buildConfig({
    secret: 'test',
    telemetry: false,
    typescript: { autoGenerate: false },
    db: mongooseAdapter({ url: process.env.DATABASE_URI }),
    localization: { locales: ['en', 'de'], defaultLocale: 'en' },
    globals: [{ slug: 'site', fields: [{ name: 'name', type: 'text' }] }],
    collections: [
      { slug: 'users', auth: true, fields: [] },
      {
        slug: 'topics',
        fields: [{ name: 'name', type: 'text', unique: true }, { name: 'posts', type: 'join', collection: 'posts', on: 'topic' }],
      },
      {
        slug: 'posts',
        versions: { drafts: true, maxPerDoc: 2 },
        fields: [{ name: 'title', type: 'text', localized: true }, { name: 'topic', type: 'relationship', relationTo: 'topics' }],
        hooks: { afterChange: [refuseAfterWriting] },
      },
    ],
  }),
});
// Mongoose makes collections and indexes in the background.
await Promise.all(Object.values(payload.db.connection.models).map(model => model.init()));

const ann = { email: 'ann@example.test', password: 'secret' };
await payload.create({ collection: 'users', data: { ...ann } });
assert.equal((await payload.login({ collection: 'users', data: ann })).user.email, ann.email);
await payload.updateGlobal({ slug: 'site', data: { name: 'shop' } });
assert.equal((await payload.findGlobal({ slug: 'site' })).name, 'shop');

const createTopic = () => payload.create({ collection: 'topics', data: { name: 'furniture' } });
const topic = await createTopic();
await assert.rejects(createTopic, { name: 'ValidationError', message: /name/ });

const collection = 'posts';
const titles = async options => (await payload.find({ collection, ...options })).docs.map(post => post.title);
const versions = async () => (await payload.findVersions({ collection })).docs;
const { id } = await payload.create({ collection, data: { title: 'chair', topic: topic.id } });
for (const title of ['blue chair', 'green chair', 'red chair']) await payload.update({ collection, id, draft: true, data: { title } });
assert.deepEqual(await titles(), ['chair']);
await payload.update({ collection, id, data: { _status: 'published' } });
assert.deepEqual(await titles({ sort: 'topic.name' }), ['red chair']);
assert.deepEqual(await titles({ where: { title: { like: 'CHAIR red' } } }), ['red chair']);
assert.deepEqual(await titles({ where: { title: { not_like: 'chair' } } }), []);
assert.deepEqual((await payload.findByID({ collection: 'topics', id: topic.id })).posts.docs.map(post => post.id), [id]);

// A failed hook rolls back the document and its versions.
const before = await versions();
assert.equal(before.length, 2);
await assert.rejects(payload.create({ collection, data: { title: 'refused' } }), /the hook refuses/);
await assert.rejects(payload.update({ collection, id, data: { title: 'refused' } }), /the hook refuses/);
assert.deepEqual(await titles(), ['red chair']);
assert.deepEqual(await versions(), before);

await payload.delete({ collection, id });
assert.deepEqual([await titles(), await versions()], [[], []]);
process.exit(0);
