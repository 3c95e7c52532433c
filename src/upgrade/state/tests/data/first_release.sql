-- A state.db with the tables of the first release (8aa4295) and rows as it writes them.
CREATE TABLE notes (key TEXT PRIMARY KEY, value TEXT NOT NULL) STRICT;
CREATE TABLE migrations (
    id INTEGER PRIMARY KEY AUTOINCREMENT,   -- AUTOINCREMENT: an id is never given out twice, also after a deletion
    name TEXT NOT NULL UNIQUE,
    tenants TEXT NOT NULL, allow TEXT NOT NULL, deny TEXT NOT NULL,
    phase TEXT NOT NULL, epoch INTEGER NOT NULL,
    created_at INTEGER NOT NULL, shadow_since INTEGER,
    copy_state TEXT NOT NULL, copy_rows INTEGER NOT NULL, copy_finished_at INTEGER,
    verify_state TEXT NOT NULL, verify_rows INTEGER NOT NULL, verify_differences INTEGER NOT NULL,
    verify_started_at INTEGER, verify_finished_at INTEGER,
    last_from TEXT, last_to TEXT, last_wait_nanos INTEGER, last_held INTEGER, last_at INTEGER) STRICT;
CREATE TABLE jobs (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    kind TEXT NOT NULL, repair INTEGER NOT NULL, scope INTEGER NOT NULL, migration TEXT NOT NULL, state TEXT NOT NULL,
    started_at INTEGER NOT NULL, finished_at INTEGER,
    done INTEGER NOT NULL, total INTEGER NOT NULL, report TEXT NOT NULL, error TEXT NOT NULL) STRICT;
CREATE TABLE portions (
    scope INTEGER NOT NULL, keyspace TEXT NOT NULL, tbl TEXT NOT NULL, first INTEGER NOT NULL, last INTEGER NOT NULL, tenant TEXT NOT NULL,
    PRIMARY KEY (scope, keyspace, tbl, first, last, tenant)) STRICT, WITHOUT ROWID;
CREATE TABLE audit (
    id INTEGER PRIMARY KEY AUTOINCREMENT,
    at INTEGER NOT NULL, migration TEXT NOT NULL, command TEXT NOT NULL, from_phase TEXT, to_phase TEXT, gates TEXT NOT NULL,
    forced INTEGER NOT NULL, reason TEXT NOT NULL, outcome TEXT NOT NULL, error TEXT NOT NULL,
    epoch INTEGER, wait_nanos INTEGER, held INTEGER NOT NULL) STRICT;
CREATE INDEX audit_by_migration ON audit (migration, id);
PRAGMA user_version = 1;

INSERT INTO notes (key, value) VALUES ('epoch', '9'), ('default_phase', 'source_only'),
    ('default_since', '1700000000000000'), ('tenant_column', 'system_domain_id'),
    ('verify_outdated:2', 'the target was away and got writes later');
INSERT INTO migrations VALUES
    (1, 'acme', '["5f0c2a52-6c0e-4a1c-9d41-0c6f1d2b7a10","with \"quotes\" and ünïcode"]', '["shop.*"]', '["*.migrations"]',
     'target_primary', 8, 1700000000000000, 1700000001000000, 'done', 120000, 1700000090000000,
     'clean', 120000, 0, 1700000100000000, 1700000200000000,
     'shadow_sync', 'target_primary', 1900000, 3, 1700000300000000),
    (2, 'globex', '["b1"]', '[]', '[]', 'shadow_sync', 7, 1700000000500000, 1700000002000000, 'done', 5, 1700000003000000,
     'differences', 5, 2, 1700000004000000, 1700000005000000, 'shadow_async', 'shadow_sync', 800000, 0, 1700000006000000),
    (3, 'gone', '["c1"]', '[]', '[]', 'source_only', 5, 1700000000600000, NULL, 'none', 0, NULL, 'none', 0, 0, NULL, NULL,
     NULL, NULL, NULL, NULL, NULL);
DELETE FROM migrations WHERE id = 3;
INSERT INTO jobs VALUES
    (1, 'copy', 0, 1, 'acme', 'done', 1700000001500000, 1700000090000000, 150, 150,
     '{"rows":120000,"cells":480000,"statements":120000,"differences":0,"conflicts":0,"repaired":0,"samples":[]}', ''),
    (2, 'verify', 1, 2, 'globex', 'failed', 1700000004000000, 1700000005000000, 1, 2,
     '{"rows":5,"differences":1,"samples":[{"table":"shop.orders","key":"id=''x''","column":"total","kind":"value","source":"1","target":"2"}]}',
     'no node of the target is up');
WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 249)
INSERT INTO portions SELECT 1, 'shop', 'orders', -9223372036854775807 - 1 + i * 70000000000000000,
    -9223372036854775807 - 1 + (i + 1) * 70000000000000000, CASE i % 2 WHEN 0 THEN '' ELSE 'a/b ü' END FROM n;
INSERT INTO audit VALUES
    (1, 1700000000000000, 'acme', 'create', '', '', '[]', 0, '', 'done', '', 1, NULL, 0),
    (2, 1700000300000000, 'acme', 'switch', 'shadow_sync', 'target_primary',
     '[{"gate":"verified","passed":false,"detail":"not \"yet\""}]', 1, 'we must', 'done', '', 8, 1900000, 3);
