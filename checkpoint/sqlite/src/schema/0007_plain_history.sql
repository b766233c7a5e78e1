-- Which step speaks for a slot, and which event is the newest of its subject, follow from the order of the rows. The
-- writer has both in memory: as indexes they cost each commit a page for every few slots.
DROP INDEX step_by_rank;
DROP INDEX step_of_operation;
DROP INDEX event_of_subject;
ALTER TABLE step DROP COLUMN rank;
