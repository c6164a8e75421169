
-- An authority's database has the tables above and the following. Its events have no gaps, and carry the entries of its log.
ALTER TABLE facts ADD COLUMN leaf BYTEA;
CREATE INDEX facts_without_leaf ON facts (seq) WHERE leaf IS NULL;

-- One row for each time that a process took over. Only the process of the open term can write.
CREATE TABLE terms (
    number BIGINT NOT NULL PRIMARY KEY,
    -- Random, so that two copies of a database share no later term.
    id BIGINT NOT NULL UNIQUE,
    -- When the authority was last recovered, in milliseconds since 1970.
    recovered_ms BIGINT NOT NULL,
    timeline TEXT,
    is_open BOOLEAN NOT NULL DEFAULT TRUE,
    -- All transactions of the term, and those that changed the store.
    beats BIGINT NOT NULL DEFAULT 0,
    commits BIGINT NOT NULL DEFAULT 0
);
